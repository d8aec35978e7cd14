package idle

import (
	"context"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/goconsumer/consumer/internal/base/notify"
	"github.com/goconsumer/consumer/transport/kafka/internal/cluster"
)

const (
	// maxWait is how long a broker holds a request. A record ends the wait at once, so this only
	// delays the next change of the partitions.
	maxWait = 500 * time.Millisecond
	// responseTimeout ends the wait for a broker that has gone silent. Members then need their own
	// timeout to notice, so it is short.
	responseTimeout = maxWait + 2*time.Second
)

// leader fetches the watched partitions of one broker.
type leader struct {
	fetcher *Fetcher
	broker  *kgo.Broker
	wake    chan struct{} // cap 1: there may be partitions to fetch
	session session       // owned by run

	// Guarded by fetcher.mu.
	wanted map[key]*wanted
	// added lists a watch once for each of its positions that no response has covered yet.
	added   []*Watch
	changed bool // wanted may differ from the session
}

// wanted is a position and the members that wait there.
type wanted struct {
	cluster.Position
	watches []*Watch
}

func (l *leader) run() {
	for notify.Wait(l.fetcher.ctx, l.wake) {
		for l.fetcher.ctx.Err() == nil && l.fetch() {
		}
	}
}

// fetch sends one request and handles its response. It returns false if nothing is watched.
func (l *leader) fetch() bool {
	req, added := l.nextRequest()
	if req == nil {
		return false
	}
	timeout := responseTimeout
	if req.SessionID == 0 { // it may have to connect and log in
		timeout = cluster.AdminTimeout
	}
	ctx, cancel := context.WithTimeout(l.fetcher.ctx, timeout)
	defer cancel()
	resp, err := req.RequestWith(ctx, l.broker)
	l.fetcher.mu.Lock()
	defer l.fetcher.mu.Unlock()
	switch {
	case err == nil && resp.ErrorCode == 0:
		l.deliverLocked(resp)
		l.session.advance(resp.SessionID)
		for _, w := range l.added[:added] {
			w.coverLocked()
		}
		l.added = l.added[added:]
	case err == nil && req.SessionID != 0: // the broker has dropped the session
		l.session = session{}
	default:
		l.session = session{}
		for _, entry := range l.wanted {
			endAll(entry.watches)
		}
	}
	return true
}

// nextRequest returns a request, and how many of l.added it covers.
func (l *leader) nextRequest() (req *kmsg.FetchRequest, added int) {
	l.fetcher.mu.Lock()
	defer l.fetcher.mu.Unlock()
	if len(l.wanted) == 0 {
		l.added = nil
		return nil, 0
	}
	req = l.session.request(l.wanted, l.changed)
	req.MinBytes = 1
	req.MaxWaitMillis = int32(maxWait.Milliseconds())
	l.changed = false
	return req, len(l.added)
}

// deliverLocked ends the watches of the partitions that have records or an error.
func (l *leader) deliverLocked(resp *kmsg.FetchResponse) {
	var finished []*Watch
	for _, topic := range resp.Topics {
		for i := range topic.Partitions {
			fetched := &topic.Partitions[i]
			asked := l.session.positionOf(topic, fetched.Partition)
			entry := l.wanted[keyOf(asked)]
			hasNoNews := fetched.ErrorCode == 0 && len(fetched.RecordBatches) == 0
			if entry == nil || entry.Position != asked || hasNoNews {
				continue
			}
			for _, w := range entry.watches {
				w.results = append(w.results, Result{asked, fetched})
				finished = append(finished, w)
			}
		}
	}
	endAll(finished)
}

// endAll ends watches. Each removes itself from its entries, so it works on a copy.
func endAll(watches []*Watch) {
	for _, w := range slices.Clone(watches) {
		w.endLocked()
	}
}
