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
	"github.com/goconsumer/consumer/internal/engineapi/jobrun"
	"github.com/goconsumer/consumer/internal/shared/setuperr"
	"github.com/goconsumer/consumer/internal/testenv/testrabbit"
	"github.com/goconsumer/consumer/transport/amqp/internal/retention"
	"github.com/goconsumer/consumer/transport/amqp/internal/topology"
)

const deadQueue = queue + ".dead"

// deadLetters opens the fixture's dead-letter store.
func (w *fixture) deadLetters(change ...func(*core.Binding)) deadletter.Store {
	w.Helper()
	store, err := w.driver().OpenDeadLetters(w.Context(), binding(change...))
	if err != nil {
		w.Fatal(err)
	}
	return store
}

func (w *fixture) declareDead(args amqp091.Table) { w.declare(deadQueue, args) }

// defaultDeadArgs returns the arguments of the driver's own dead-letter queue.
func defaultDeadArgs(kind QueueType) amqp091.Table {
	return topology.Topology{QueueType: string(kind)}.DeadQueue().Arguments
}

// pushDead publishes n dead letters in a worker's format, with ids from j00000.
func (w *fixture) pushDead(n int) {
	w.Helper()
	msgs := raws(n)
	for i := range msgs {
		msgs[i].Headers = amqp091.Table{"x-job-reason": "failed", "x-job-error": "no", "x-job-at": int64(1720764000), "x-job-queue": queue, "x-job-process": "job", "trace": "kept"}
	}
	w.pushTo(deadQueue, msgs...)
}

// ids are the ids of all dead letters in their order.
func (w *fixture) ids(s deadletter.Store) []string {
	w.Helper()
	ids, err := idsOf(w.Context(), s)
	if err != nil {
		w.Fatalf("visit: %v", err)
	}
	return ids
}

func idsOf(ctx context.Context, s deadletter.Store) (ids []string, err error) {
	err = deadops.Select(ctx, s, deadletter.Filter{}, func(e *deadletter.Entry) error {
		ids = append(ids, e.ID)
		return nil
	})
	return ids, err
}

// numbered returns the ids that pushDead uses.
func numbered(n int) []string {
	ids := make([]string, n)
	for i := range ids {
		ids[i] = fmt.Sprintf("j%05d", i)
	}
	return ids
}

func TestRepeatedVisitsChangeNothing(t *testing.T) {
	t.Parallel()
	onEvery(t, func(t *testing.T, release testrabbit.Release, kind QueueType) {
		w := newFixture(t, release, Options{QueueType: kind})
		w.declareDead(defaultDeadArgs(kind))
		w.pushDead(120)
		s, want := w.deadLetters(), numbered(120)
		for look := range retention.DefaultDeliveryLimit + 5 {
			if got := w.ids(s); !slices.Equal(got, want) {
				t.Fatalf("look %d shows %d entries %v, want %d in their order", look, len(got), got, len(want))
			}
		}
		if n, err := s.Count(t.Context()); n != 120 || err != nil {
			t.Errorf("count: %d, %v", n, err)
		}
		for i, m := range w.drain(deadQueue) {
			if string(m.Body) != job(want[i]) || m.Headers["trace"] != "kept" {
				t.Fatalf("message %d is %s, headers %v", i, m.Body, m.Headers)
			}
		}
	})
}

func TestPartialVisitKeepsTheOrder(t *testing.T) {
	t.Parallel()
	onEvery(t, func(t *testing.T, release testrabbit.Release, kind QueueType) {
		w := newFixture(t, release, Options{QueueType: kind})
		w.declareDead(defaultDeadArgs(kind))
		const n = 300
		w.pushDead(n)
		s := w.deadLetters()
		whole := func() {
			t.Helper()
			if got := w.ids(s); !slices.Equal(got, numbered(n)) {
				t.Fatalf("%d entries %v, want %d in their order", len(got), got, n)
			}
		}
		for _, limit := range []int{1, 40} {
			if err := deadops.Select(t.Context(), s, deadletter.Filter{Limit: limit}, func(*deadletter.Entry) error { return nil }); err != nil {
				t.Fatal(err)
			}
			whole()
		}
		ctx, cancel := context.WithCancel(t.Context())
		if err := s.Visit(ctx, func(deadletter.Page) error { cancel(); return ctx.Err() }); !errors.Is(err, context.Canceled) {
			t.Fatalf("a visit that was called off: %v", err)
		}
		whole()
	})
}

func TestRemoveKeepsTheOrderOfOtherDeadLetters(t *testing.T) {
	t.Parallel()
	onEvery(t, func(t *testing.T, release testrabbit.Release, kind QueueType) {
		w := newFixture(t, release, Options{QueueType: kind})
		w.declareDead(defaultDeadArgs(kind))
		const n = 4000 // needs several channels
		w.pushDead(n)
		s, want := w.deadLetters(), numbered(n)
		for range 3 {
			var removed []string
			if err := s.Visit(t.Context(), func(p deadletter.Page) error {
				var chosen []*deadletter.Entry
				for i, e := range p.Entries() {
					if i%3 == 1 {
						chosen, removed = append(chosen, e), append(removed, e.ID)
					}
				}
				got, err := p.Remove(t.Context(), chosen)
				if got != len(chosen) {
					t.Errorf("%d of %d removed", got, len(chosen))
				}
				return err
			}); err != nil {
				t.Fatal(err)
			}
			want = slices.DeleteFunc(want, func(id string) bool { return slices.Contains(removed, id) })
		}
		if got := w.ids(s); !slices.Equal(got, want) {
			t.Errorf("%d entries are left, want %d in their order", len(got), len(want))
		}
	})
}

func TestAReaderThatLosesItsConnectionChangesNothing(t *testing.T) {
	t.Parallel()
	onEvery(t, func(t *testing.T, release testrabbit.Release, kind QueueType) {
		w := newFixture(t, release, Options{QueueType: kind})
		w.declareDead(defaultDeadArgs(kind))
		const n = 2000
		w.pushDead(n)
		s := w.deadLetters()
		for range 5 {
			pages := 0
			err := s.Visit(t.Context(), func(p deadletter.Page) error {
				pages++
				if pages == 3 {
					w.proxy.Cut()
				}
				return nil
			})
			if err == nil {
				t.Fatal("the visit says nothing of its lost connection")
			}
			eventually(t, "the broker has put everything back", func() bool { return w.ready(deadQueue) == n })
		}
		if got := w.ids(s); !slices.Equal(got, numbered(n)) {
			t.Errorf("%d entries %v, want %d in their order", len(got), got[:min(len(got), 10)], n)
		}
	})
}

func TestDeadLettersKeepTheirReasons(t *testing.T) {
	t.Parallel()
	onEvery(t, func(t *testing.T, release testrabbit.Release, kind QueueType) {
		w := newFixture(t, release, Options{QueueType: kind})
		s, _ := w.open()
		w.push(
			amqp091.Publishing{Body: []byte(job("failed"))},
			amqp091.Publishing{Body: []byte(`not JSON`), MessageId: "m1"},
			amqp091.Publishing{Body: []byte(`{"n":1}`), MessageId: "m2"},
			amqp091.Publishing{Body: []byte(job("large"))},
		)
		ds := w.receive(s, 4)
		failed, _ := core.Decode(ds[0].Body)
		wrapped, _, _ := core.Wrap(ds[2].Body, "order.paid")
		wrapped.ID = "m2"
		record := func(change func(*core.DeadRecord)) *core.DeadRecord {
			r := &core.DeadRecord{Error: "why", Reason: "failed", At: unix(1720764000), Queue: queue, Process: "job", Transport: "rabbit"}
			change(r)
			return r
		}
		for i, err := range w.settle(s,
			core.Settlement{D: ds[0], Verdict: core.VerdictDead, Dead: record(func(r *core.DeadRecord) { r.Job = failed })},
			core.Settlement{D: ds[1], Verdict: core.VerdictDead, Dead: record(func(r *core.DeadRecord) { r.Reason, r.Raw = jobrun.ReasonMalformed, ds[1].Body })},
			core.Settlement{D: ds[2], Verdict: core.VerdictDead, Dead: record(func(r *core.DeadRecord) { r.Reason, r.Job = jobrun.ReasonExhausted, wrapped })},
			core.Settlement{D: ds[3], Verdict: core.VerdictDead, Dead: record(func(r *core.DeadRecord) { r.Reason, r.Raw = jobrun.ReasonTooLarge, ds[3].Body })},
		) {
			if err != nil {
				t.Fatalf("settle item %d: %v", i, err)
			}
		}
		got := map[string]*deadletter.Entry{}
		if err := deadops.Select(t.Context(), w.deadLetters(), deadletter.Filter{}, func(e *deadletter.Entry) error {
			got[e.ID] = e
			return nil
		}); err != nil {
			t.Fatal(err)
		}
		for id, e := range got {
			r := e.Record
			if r.Error != "why" || !r.At.Equal(unix(1720764000)) || r.Queue != queue || r.Process != "job" || r.Transport != "rabbit" {
				t.Errorf("%s is %+v", id, r)
			}
		}
		if e := got["failed"]; e == nil || e.Err != nil || e.Record.Reason != "failed" || string(e.Record.Job.Payload) != `{"n":9007199254740993}` {
			t.Errorf("failed: %+v", e)
		}
		if e := got["m1"]; e == nil || e.Err == nil || string(e.Record.Raw) != "not JSON" || e.Record.Reason != jobrun.ReasonMalformed {
			t.Errorf("malformed: %+v", e)
		}
		if e := got["m2"]; e == nil || e.Err != nil || e.Record.Job.Type != "order.paid" || string(e.Record.Job.Payload) != `{"n":1}` || e.Record.Reason != jobrun.ReasonExhausted {
			t.Errorf("wrapped: %+v", e)
		}
		if e := got["large"]; e == nil || e.Err != nil || e.Record.Reason != jobrun.ReasonTooLarge {
			t.Errorf("too large: %+v, want a replayable job with its own id", e)
		}
	})
}

func TestMissingDeadQueueIsEmptyAndNotDeclared(t *testing.T) {
	t.Parallel()
	w := newFixture(t, testrabbit.V4, Options{})
	s := w.deadLetters()
	if ids := w.ids(s); len(ids) != 0 {
		t.Errorf("it shows %v", ids)
	}
	if n, err := s.Count(t.Context()); n != 0 || err != nil {
		t.Errorf("count: %d, %v", n, err)
	}
	ch := w.channel()
	if _, err := ch.QueueDeclarePassive(deadQueue, true, false, false, false, nil); err == nil {
		t.Error("looking at it made the queue")
	}
}

func TestVisitRefusesALossyDeadQueue(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		name    string
		release testrabbit.Release
		args    amqp091.Table
		want    string // in the error; "" for success
	}{
		{"quorum without a limit on 4.0", testrabbit.V4, amqp091.Table{"x-queue-type": "quorum"}, "default is 20"},
		{"quorum without a limit on 3.10", testrabbit.V3, amqp091.Table{"x-queue-type": "quorum"}, ""},
		{"quorum with a small limit on 3.10", testrabbit.V3, amqp091.Table{"x-queue-type": "quorum", "x-delivery-limit": int32(5), "x-message-ttl": int32(600000), "x-dead-letter-exchange": "a'b"}, "x-delivery-limit is 5"},
		{"quorum with a small limit on 4.0", testrabbit.V4, amqp091.Table{"x-queue-type": "quorum", "x-delivery-limit": int32(5), "x-overflow": "reject-publish"}, "x-delivery-limit is 5"},
		{"quorum with -1 on 3.10", testrabbit.V3, amqp091.Table{"x-queue-type": "quorum", "x-delivery-limit": int64(-1)}, "x-delivery-limit is"},
		{"quorum with -1 on 4.0", testrabbit.V4, amqp091.Table{"x-queue-type": "quorum", "x-delivery-limit": int64(-1)}, ""},
		{"classic on 3.10", testrabbit.V3, amqp091.Table{"x-max-length": int64(500), "x-max-priority": int16(4)}, ""},
		{"classic on 4.0", testrabbit.V4, nil, ""},
		{"a single active consumer", testrabbit.V4, amqp091.Table{"x-queue-type": "quorum", "x-single-active-consumer": true}, "x-single-active-consumer"},
		{"a stream", testrabbit.V3, amqp091.Table{"x-queue-type": "stream"}, "is a stream"},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			w := newFixture(t, c.release, Options{})
			w.declareDead(c.args)
			w.pushDead(30)
			s := w.deadLetters()
			for range 25 {
				var n int
				err := s.Visit(t.Context(), func(p deadletter.Page) error { n += len(p.Entries()); return nil })
				if c.want == "" && (err != nil || n != 30) {
					t.Fatalf("it shows %d entries, %v", n, err)
				}
				if c.want != "" && (err == nil || !setuperr.Is(err) || !strings.Contains(err.Error(), c.want) || n != 0) {
					t.Fatalf("it shows %d entries, error %v; want %q", n, err, c.want)
				}
			}
		})
	}
}

func TestTwoReadersWaitForEachOther(t *testing.T) {
	t.Parallel()
	onEvery(t, func(t *testing.T, release testrabbit.Release, kind QueueType) {
		w := newFixture(t, release, Options{QueueType: kind})
		w.declareDead(defaultDeadArgs(kind))
		w.pushDead(50)
		first, other := w.deadLetters(), w.deadLetters()
		second := make(chan []string, 1)
		if err := first.Visit(t.Context(), func(deadletter.Page) error {
			go func() {
				ids, err := idsOf(context.Background(), other)
				if err != nil {
					ids = []string{err.Error()}
				}
				second <- ids
			}()
			select {
			case got := <-second:
				t.Errorf("the second reader saw %d entries beside the first: %v", len(got), got)
			case <-time.After(300 * time.Millisecond): // it waits
			}
			return deadletter.ErrEnough
		}); err != nil {
			t.Fatal(err)
		}
		if got := <-second; !slices.Equal(got, numbered(50)) {
			t.Errorf("the second reader saw %v", got)
		}
	})
}
