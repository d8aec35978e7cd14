package amqp

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	amqp091 "github.com/rabbitmq/amqp091-go"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/deadletter"
	"github.com/goconsumer/consumer/internal/deadops"
	"github.com/goconsumer/consumer/internal/testenv/testrabbit"
	"github.com/goconsumer/consumer/transport/amqp/internal/broker"
	"github.com/goconsumer/consumer/transport/amqp/internal/browse"
)

func TestReplayMovesOnlyMatchingEntries(t *testing.T) {
	t.Parallel()
	onEvery(t, func(t *testing.T, release testrabbit.Release, kind QueueType) {
		w := newFixture(t, release, Options{QueueType: kind})
		p := w.port()
		const n = 300
		var msgs []amqp091.Publishing
		var chosen, others []string
		for i := range n {
			id := fmt.Sprintf("j%05d", i)
			m := amqp091.Publishing{
				Headers:       amqp091.Table{"x-job-reason": "failed", "x-job-at": int64(1720764000), "x-delivery-count": int64(7), "trace": "kept"},
				CorrelationId: "kept", Priority: 7,
			}
			switch {
			case i%10 == 3:
				m.Body, m.MessageId = []byte("unreadable"), id
			case i%3 == 0:
				m.Body = []byte(strings.Replace(job(id), `"meta":{}`, `"meta":{"crashes":2,"deferred":3,"lastError":"x","replayed":1,"own":9007199254740993}`, 1))
				m.Headers["x-job-reason"] = "exhausted"
				chosen = append(chosen, id)
			default:
				m.Body = []byte(job(id))
			}
			if len(chosen) == 0 || chosen[len(chosen)-1] != id {
				others = append(others, id)
			}
			msgs = append(msgs, m)
		}
		w.pushTo(deadQueue, msgs...)
		s := w.deadLetters()
		report, err := deadops.Replay(t.Context(), s, p, deadletter.Filter{Reason: "exhausted"}, deadops.ReplayOptions{Batch: 7})
		if err != nil || report.Replayed != len(chosen) || report.Doubled != 0 {
			t.Fatalf("replay: %+v, %v; want %d", report, err, len(chosen))
		}
		if got := w.ids(s); !slices.Equal(got, others) {
			t.Errorf("%d dead letters are left, want %d in their order", len(got), len(others))
		}
		var replayed []string
		for _, m := range w.drain(queue) {
			got, err := core.Decode(m.Body)
			if err != nil {
				t.Fatal(err)
			}
			replayed = append(replayed, got.ID)
			if string(m.Body) != strings.Replace(job(got.ID), `"meta":{}`, `"meta":{"replayed":2,"own":9007199254740993}`, 1) {
				t.Errorf("a replayed job is %s", m.Body)
			}
			delete(m.Headers, "x-delivery-count") // a quorum queue sets it on basic.get
			if len(m.Headers) != 1 || m.Headers["trace"] != "kept" || m.CorrelationId != "kept" || m.Priority != 7 {
				t.Errorf("a replayed job has the headers %v, correlation id %q and priority %d", m.Headers, m.CorrelationId, m.Priority)
			}
		}
		if !slices.Equal(replayed, chosen) {
			t.Errorf("replayed: %v, want %v", replayed, chosen)
		}
	})
}

// The exchange may also route to queues where the job did not fail.
func TestReplayBypassesTheExchange(t *testing.T) {
	t.Parallel()
	w := newFixture(t, testrabbit.V4, Options{Exchange: "events", RoutingKey: "paid"})
	p, ch := w.port(), w.channel()
	if _, err := ch.QueueDeclare("audit", true, false, false, false, nil); err != nil {
		t.Fatal(err)
	}
	if err := ch.QueueBind("audit", "paid", "events", false, nil); err != nil {
		t.Fatal(err)
	}
	w.pushDead(2)
	if report, err := deadops.Replay(t.Context(), w.deadLetters(), p, deadletter.Filter{}, deadops.ReplayOptions{}); err != nil || report.Replayed != 2 {
		t.Fatalf("replay: %+v, %v", report, err)
	}
	if errs := p.Publish(t.Context(), []core.Message{{Body: []byte(job("new"))}}); errs != nil {
		t.Fatal(errs)
	}
	if own, others := w.ready(queue), w.ready("audit"); own != 3 || others != 1 {
		t.Errorf("the queue has %d jobs and another of the exchange %d, want 3 and the new one", own, others)
	}
}

// refusing is a target that stores every other message of a batch.
type refusing struct{ core.PublishPort }

func (r refusing) Publish(ctx context.Context, msgs []core.Message) []error {
	errs := make([]error, len(msgs))
	for i, m := range msgs {
		errs[i] = errors.New("refused")
		if i%2 == 0 {
			errs[i] = errors.Join(r.PublishPort.Publish(ctx, []core.Message{m})...)
		}
	}
	return errs
}

func TestRejectedReplayKeepsTheEntryInPlace(t *testing.T) {
	t.Parallel()
	onEvery(t, func(t *testing.T, release testrabbit.Release, kind QueueType) {
		w := newFixture(t, release, Options{QueueType: kind})
		p := w.port()
		w.pushDead(40)
		s := w.deadLetters()
		report, err := deadops.Replay(t.Context(), s, refusing{p}, deadletter.Filter{}, deadops.ReplayOptions{Batch: 10})
		if err == nil || report.Replayed != 4 {
			t.Errorf("replay: %+v, %v; want 4 of the first 8 and the error", report, err)
		}
		var want []string
		for i, id := range numbered(40) {
			if i >= 8 || i%2 == 1 {
				want = append(want, id)
			}
		}
		if got := w.ids(s); !slices.Equal(got, want) {
			t.Errorf("left are %v, want %v", got, want)
		}
		if n := w.ready(queue); n != 4 {
			t.Errorf("%d jobs are in the queue, want 4", n)
		}
	})
}

func TestInterruptedReplayDuplicatesAtMostOneBatch(t *testing.T) {
	t.Parallel()
	onEvery(t, func(t *testing.T, release testrabbit.Release, kind QueueType) {
		w := newFixture(t, release, Options{QueueType: kind})
		p := w.port()
		const n, batch = 600, 50
		w.pushDead(n)
		s := w.deadLetters()
		for range 3 {
			at := w.ready(queue) + 2*batch
			_, err := deadops.Replay(t.Context(), s, p, deadletter.Filter{}, deadops.ReplayOptions{Batch: batch, Progress: func(r deadletter.Report) {
				if r.Visited > at-w.ready(queue) {
					w.proxy.Cut()
				}
			}})
			if err == nil {
				t.Fatal("the replay says nothing of its cut connection")
			}
		}
		report, err := deadops.Replay(t.Context(), s, p, deadletter.Filter{}, deadops.ReplayOptions{Batch: batch})
		if err != nil {
			t.Fatalf("the last replay: %+v, %v", report, err)
		}
		eventually(t, "no dead letter is left", func() bool { return w.ready(deadQueue) == 0 })
		runs := map[string]int{}
		for _, m := range w.drain(queue) {
			got, err := core.Decode(m.Body)
			if err != nil {
				t.Fatal(err)
			}
			runs[got.ID]++
		}
		doubles := 0
		for _, id := range numbered(n) {
			if runs[id] == 0 {
				t.Fatalf("job %s is lost", id)
			}
			doubles += runs[id] - 1
		}
		if doubles > 3*batch {
			t.Errorf("%d jobs are doubled by 3 cuts, at most %d may be", doubles, 3*batch)
		}
	})
}

func TestBrokerDeadLettersShowTheirXDeathReason(t *testing.T) {
	t.Parallel()
	for _, release := range []testrabbit.Release{testrabbit.V3, testrabbit.V4} {
		t.Run(string(release), func(t *testing.T) {
			t.Parallel()
			w := newFixture(t, release, Options{QueueType: QueueQuorum, Declare: DeclarePassive})
			w.declareDead(defaultDeadArgs(QueueQuorum))
			ch := w.channel()
			defer ch.Close()
			if err := ch.ExchangeDeclare(queue+".dlx", "fanout", true, false, false, false, nil); err != nil {
				t.Fatal(err)
			}
			if err := ch.QueueBind(deadQueue, "", queue+".dlx", false, nil); err != nil {
				t.Fatal(err)
			}
			for _, c := range []struct {
				reason string
				args   amqp091.Table
				die    func()
			}{
				{"delivery_limit", amqp091.Table{"x-queue-type": "quorum", "x-delivery-limit": int64(1)}, func() {
					for range 2 {
						eventually(t, "the message is there", func() bool { return w.ready(queue) == 1 })
						m, _, err := ch.Get(queue, false)
						if err != nil {
							t.Fatal(err)
						}
						if err := m.Nack(false, true); err != nil {
							t.Fatal(err)
						}
					}
				}},
				{"maxlen", amqp091.Table{"x-queue-type": "quorum", "x-max-length": int64(1)}, func() { w.push(amqp091.Publishing{Body: []byte(job("later"))}) }},
				{"expired", amqp091.Table{"x-queue-type": "quorum", "x-message-ttl": int64(1)}, func() {}},
				{"rejected", amqp091.Table{"x-queue-type": "quorum"}, func() {
					m, _, err := ch.Get(queue, false)
					if err != nil {
						t.Fatal(err)
					}
					if err := m.Reject(false); err != nil {
						t.Fatal(err)
					}
				}},
			} {
				c.args["x-dead-letter-exchange"] = queue + ".dlx"
				if _, err := ch.QueueDeclare(queue, true, false, false, false, c.args); err != nil {
					t.Fatal(err)
				}
				before := time.Now().Add(-2 * time.Second)
				w.push(amqp091.Publishing{Body: []byte(job("dies")), Headers: amqp091.Table{"x-job-reason": "failed", "x-job-error": "forged"}})
				c.die()
				eventually(t, "the broker has dead-lettered it", func() bool { return w.ready(deadQueue) == 1 })
				s := w.deadLetters()
				for range 2 {
					if err := deadops.Select(t.Context(), s, deadletter.Filter{Reason: c.reason}, func(e *deadletter.Entry) error {
						if r := e.Record; e.ID != "dies" || e.Err != nil || r.Queue != queue || r.At.Before(before) || !strings.Contains(r.Error, c.reason) {
							t.Errorf("%s: %s %+v, %v", c.reason, e.ID, r, e.Err)
						}
						return nil
					}); err != nil {
						t.Fatal(err)
					}
				}
				if purged, err := deadops.Purge(t.Context(), s, deadletter.Filter{Reason: c.reason}, deadops.PurgeOptions{}); purged != 1 || err != nil {
					t.Fatalf("%s: %d purged, %v", c.reason, purged, err)
				}
				if _, err := ch.QueueDelete(queue, false, false, false); err != nil {
					t.Fatal(err)
				}
			}
		})
	}
}

func TestVisitKeepsTheOrderAcrossChannels(t *testing.T) {
	t.Parallel()
	onEvery(t, func(t *testing.T, release testrabbit.Release, kind QueueType) {
		w := newFixture(t, release, Options{QueueType: kind})
		w.declareDead(defaultDeadArgs(kind))
		// Entries so large that a window has few of them.
		const n = 60
		msgs := raws(n)
		for i := range msgs {
			msgs[i].Headers = amqp091.Table{"fill": strings.Repeat("x", 100<<10)}
		}
		w.pushTo(deadQueue, msgs...)
		l := w.deadLetters().(*deadLetters)
		for range 3 {
			if err := l.driver.dialer.Do(t.Context(), "test", func(c *broker.Conn) error {
				r := &browse.Reader{Conn: c, Queue: deadQueue, Name: "test", MaxWindow: 1}
				defer r.Close()
				var got []string
				for len(got) < n {
					messages, err := r.Next(t.Context(), n-len(got))
					if err != nil {
						return err
					}
					for _, g := range messages {
						got = append(got, l.entry(g).ID)
					}
				}
				if !slices.Equal(got, numbered(n)) {
					t.Errorf("shown: %v", got)
				}
				if r.Channels() != 3 {
					t.Errorf("%d channels, want 3", r.Channels())
				}
				return nil
			}); err != nil {
				t.Fatal(err)
			}
			eventually(t, "everything is back", func() bool { return w.ready(deadQueue) == n })
		}
	})
}

func TestRemoveKeepsTheOrderAcrossChannels(t *testing.T) {
	t.Parallel()
	onEvery(t, func(t *testing.T, release testrabbit.Release, kind QueueType) {
		w := newFixture(t, release, Options{QueueType: kind})
		w.declareDead(defaultDeadArgs(kind))
		const n = 200
		w.pushDead(n)
		l, want := w.deadLetters().(*deadLetters), numbered(n)
		for _, seen := range []int{n, n / 2, n / 3} { // a complete and a partial visit
			if err := l.driver.dialer.Do(t.Context(), "test", func(c *broker.Conn) error {
				r := &browse.Reader{Conn: c, Queue: deadQueue, Name: "test", MaxWindow: 1, Total: len(want), Quorum: kind == QueueQuorum}
				defer r.Close()
				for i, all := 0, len(want); i < min(seen, all); i++ {
					messages, err := r.Next(t.Context(), all-i)
					if err != nil || len(messages) != 1 {
						return fmt.Errorf("%d entries, %w", len(messages), err)
					}
					if i%3 != 1 {
						continue
					}
					if _, err := r.Remove(messages); err != nil {
						return err
					}
					want = slices.DeleteFunc(want, func(id string) bool { return id == l.entry(messages[0]).ID })
				}
				if r.Channels() < 2 {
					t.Errorf("%d channels, want several", r.Channels())
				}
				return nil
			}); err != nil {
				t.Fatal(err)
			}
			eventually(t, "everything is back", func() bool { return w.ready(deadQueue) == len(want) })
			if got := w.ids(l); !slices.Equal(got, want) {
				t.Fatalf("after %d were seen there are %v, want %v", seen, got, want)
			}
		}
	})
}
