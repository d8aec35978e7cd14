package share

import (
	"context"
	"net"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/goconsumer/consumer/internal/base/notify"
	"github.com/goconsumer/consumer/internal/base/wait"
	"github.com/goconsumer/consumer/transport/kafka/internal/cluster"
	"github.com/goconsumer/consumer/transport/kafka/internal/health"
	"github.com/goconsumer/consumer/transport/kafka/internal/message"
)

// fetchLoop acquires records whenever Receive is waiting and none are ready.
func (s *Source) fetchLoop() {
	notify.Wake(s.wakeFetch)
	for notify.Wait(s.fetchCtx, s.wakeFetch) {
		if s.needsRecords() {
			s.acquire(s.client.PollFetches(s.fetchCtx))
			notify.Wake(s.wakeFetch) // all records may have gone to the due topic
		}
	}
	// Collect the records of a fetch that was in progress, so that Close can requeue them.
	if wait.Sleep(s.ackCtx, 2*fetchMaxWait) {
		s.acquire(s.client.PollFetches(s.fetchCtx))
	}
}

func (s *Source) needsRecords() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.receiving && len(s.ready) == 0
}

// acquire makes first deliveries ready. Redelivered records move to the due topic, which counts
// crashes itself, because the broker archives a record at share.delivery.count.limit.
func (s *Source) acquire(fetches kgo.Fetches) {
	s.reportErrors(fetches)
	if fetches.NumRecords() == 0 {
		if fetches.Err() != nil {
			wait.Sleep(s.fetchCtx, 100*time.Millisecond)
		}
		return
	}
	now := time.Now()
	var redelivered []*acquired
	var marker message.LogMarker
	s.mu.Lock()
	fetches.EachRecord(func(r *kgo.Record) {
		r.Context = r.Context.(hiddenContext).original
		message.Admit(r, s.cfg.Binding.Content)
		marker.Mark(r)
		a := &acquired{record: r, lost: make(chan struct{}), redeliveries: int(r.DeliveryCount()) - 1, lockDuration: r.AcquisitionDeadline().Sub(now), lockedAt: now}
		s.acquired[a] = struct{}{}
		if a.redeliveries > 0 {
			redelivered = append(redelivered, a)
		} else {
			s.ready = append(s.ready, a)
		}
	})
	s.mu.Unlock()
	notify.Wake(s.retries.WakeReceive)
	notify.Wake(s.wakeAck)
	for _, a := range redelivered {
		s.requeue(a, func(err error) {
			if err != nil { // the job itself may be fine, so run it from here
				s.pushFront(a)
			}
		})
	}
}

// reportErrors reports the errors of a poll, and clears a fetch error that has not recurred.
func (s *Source) reportErrors(fetches kgo.Fetches) {
	failed := false
	fetches.EachError(func(topic string, _ int32, err error) {
		if !cluster.IsAny(err, context.Canceled, context.DeadlineExceeded, kgo.ErrClientClosed) {
			failed = s.health.PollError(topic, err) || failed
		}
	})
	if s.fetchFailed && !failed {
		s.retries.Health.Report(health.Jobs, nil)
	}
	s.fetchFailed = failed
}

// hooks are the client hooks of a share group member.
type hooks struct{ source *Source }

var (
	_ kgo.HookFetchRecordBuffered = hooks{}
	_ kgo.HookBrokerDisconnect    = hooks{}
	_ kgo.HookBrokerRead          = hooks{}
)

// OnFetchRecordBuffered disables implicit acknowledgement. At each poll, the client accepts the
// unacknowledged records of the previous one, even if their jobs still run. It tracks records
// through their contexts, so the context is hidden until the poll has returned.
func (hooks) OnFetchRecordBuffered(r *kgo.Record) {
	r.Context = hiddenContext{context.Background(), r.Context}
}

type hiddenContext struct {
	context.Context
	original context.Context
}

// OnBrokerDisconnect verifies the locks, since the broker releases those of a closed connection.
func (h hooks) OnBrokerDisconnect(kgo.BrokerMetadata, net.Conn) { h.source.verifyLocks() }

// OnBrokerRead treats the first ShareFetch response as proof of membership.
func (h hooks) OnBrokerRead(_ kgo.BrokerMetadata, key int16, _ int, _, _ time.Duration, err error) {
	if s := h.source; err == nil && kmsg.Key(key) == kmsg.ShareFetch && s.fetchCtx.Err() == nil {
		s.joinOnce.Do(func() {
			close(s.joined)
			s.retries.Health.SetJoined(health.Jobs, true)
		})
	}
}
