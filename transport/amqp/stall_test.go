package amqp

import (
	"bytes"
	"context"
	"errors"
	"testing"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/testproxy"
	"github.com/goconsumer/consumer/internal/testenv/testrabbit"
	"github.com/goconsumer/consumer/transport/amqp/internal/broker"
)

// basicQosOK is the wire encoding of basic.qos-ok.
var basicQosOK = []byte{0, 60, 0, 11}

// stallFixture has a source that holds two jobs.
type stallFixture struct {
	*fixture
	source  *source
	notices *recorder
	jobs    []*core.Delivery
}

func newStallFixture(t *testing.T, heartbeat string) stallFixture {
	w := stallFixture{fixture: newFixture(t, testrabbit.V4, longTiers)}
	w.vhost.URL += "?heartbeat=" + heartbeat
	w.source, w.notices = w.open()
	w.push(raws(2)...)
	w.jobs = w.receive(w.source, 2)
	return w
}

func (w stallFixture) ackFirst() <-chan error {
	result := make(chan error, 1)
	w.source.Settle([]core.Settlement{{D: w.jobs[0], Verdict: core.VerdictDone}}, func(_ int, err error) { result <- err })
	return result
}

func (w stallFixture) dropReplies() {
	w.proxy.Filter(func(c testproxy.Chunk) testproxy.Action {
		if c.Direction == testproxy.ToClient && bytes.Contains(c.Bytes, basicQosOK) {
			return testproxy.Drop
		}
		return testproxy.Pass
	})
}

func TestStallWithinTheHeartbeatCancelsNoJob(t *testing.T) {
	t.Parallel()
	w := newStallFixture(t, "60")
	w.proxy.Stall(testproxy.ToServer)
	acked := w.ackFirst()
	eventually(t, "the source is not ready", func() bool { return !w.notices.now().Ready })
	<-time.After(2 * time.Second)
	w.proxy.Resume(testproxy.ToServer)
	testenv.Must(w.T, soonFrom(t, acked))
	w.done(w.source, w.jobs[1])
	eventually(t, "the source is ready", func() bool { return w.notices.now().Ready })
}

func TestNodeThatSendsOnlyHeartbeatsIsLeft(t *testing.T) {
	t.Parallel()
	w := newStallFixture(t, "6")
	w.dropReplies()
	begun := time.Now()
	w.ackFirst()
	soonFrom(t, w.jobs[1].Lost)
	if time.Since(begun) < 9*time.Second {
		t.Errorf("the node was left after %s, sooner than a silent one", time.Since(begun))
	}
	w.proxy.Filter(nil)
	w.done(w.source, w.receive(w.source, 1)...)
}

func TestStartAndShutdownDoNotWaitForTheHeartbeat(t *testing.T) {
	t.Parallel()
	w := newStallFixture(t, "60")
	w.done(w.source, w.jobs...)
	w.dropReplies()
	begun := time.Now()
	_, err := w.driver().OpenSource(t.Context(), binding(), &recorder{})
	if err == nil {
		t.Error("a source has started without replies")
	}
	w.proxy.Stall(testproxy.ToServer)
	defer w.proxy.Resume(testproxy.ToServer)
	testenv.Must(w.T, w.source.Stop(context.Background()))
	if time.Since(begun) > 6*broker.CallTimeout {
		t.Errorf("they took %s", time.Since(begun))
	}
}

func TestAStalledPublishEndsWithItsContext(t *testing.T) {
	t.Parallel()
	options := longTiers
	options.ConfirmTimeout = time.Hour
	w := newFixture(t, testrabbit.V4, options)
	port := w.port()
	messages := []core.Message{{Body: []byte(job("now"))}, {Body: []byte(job("later")), Delay: time.Hour}}
	testenv.Must(t, errors.Join(port.Publish(t.Context(), messages)...))

	w.proxy.Stall(testproxy.ToClient)
	ctx, cancel := context.WithTimeout(t.Context(), 200*time.Millisecond)
	defer cancel()
	results := make(chan []error, 1)
	go func() { results <- port.Publish(ctx, messages) }()
	errs := soonFrom(t, results)
	w.proxy.Resume(testproxy.ToClient)
	if len(errs) != 2 || !errors.Is(errs[0], context.DeadlineExceeded) || !errors.Is(errs[1], context.DeadlineExceeded) {
		t.Errorf("errors are %v, want the caller's deadline for both messages", errs)
	}
	testenv.Must(t, errors.Join(port.Publish(t.Context(), messages)...))
}

func TestStallDuringAnIsolationLeavesOneJob(t *testing.T) {
	t.Parallel()
	w := newStallFixture(t, "60")
	// This opens a channel for the copy.
	testenv.Must(w.T, w.settle(w.source, core.Settlement{D: w.jobs[1], Verdict: core.VerdictRetry, Next: w.jobs[1].Body})[0])
	w.done(w.source, w.receive(w.source, 1)...)
	w.proxy.Stall(testproxy.ToServer)
	time.AfterFunc(7*time.Second, func() { w.proxy.Resume(testproxy.ToServer) })
	eventually(t, "the job is isolated", func() bool {
		_, err := w.source.Isolate(t.Context(), w.jobs[0], w.jobs[0].Body)
		return err == nil
	})
	w.done(w.source, w.receive(w.source, 1)...)
	w.close(w.source)
	if w.ready(queue) > 0 {
		t.Error("the job has a second copy")
	}
}

func TestJobYieldsBeforeTheServersConsumerTimeout(t *testing.T) {
	testenv.Full(t)
	t.Parallel()
	onReleases(t, func(t *testing.T, release testrabbit.Release) {
		server := testrabbit.Start(t, release)
		server.Ctl(t, "eval", "application:set_env(rabbit, consumer_timeout, 8000), application:set_env(rabbit, channel_tick_interval, 500).")
		vhost := server.Vhost(t)
		w := &fixture{T: t, vhost: vhost, proxy: testproxy.Start(t, server.Addr), options: longTiers, raw: vhost.Connect(t)}
		for _, management := range []string{server.Management(), ""} {
			if management != "" && release == testrabbit.V3 {
				continue // its API does not report the timeout
			}
			w.options.Management = management
			s, _ := w.open()
			w.push(raws(1)...)
			if management == "" {
				soonFrom(t, w.receive(s, 1)[0].Lost)
			}
			d := w.receive(s, 1)[0]
			eventually(t, "the job must yield", d.Native.(core.HoldLimiter).MustYield)
			w.done(s, d)
			w.close(s)
		}
	})
}
