package amqp

import (
	"bytes"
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
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/testrabbit"
	"github.com/goconsumer/consumer/transport"
)

func TestDeclareMissingUsesAnotherTeamsQueue(t *testing.T) {
	t.Parallel()
	onReleases(t, func(t *testing.T, release testrabbit.Release) {
		w := newFixture(t, release, Options{Declare: DeclareMissing, DelayTiers: longTiers.DelayTiers})
		w.declare(queue, amqp091.Table{"x-max-priority": 9, "x-dead-letter-exchange": "theirs"})
		w.doesEverything(w.as(`^orders\.`, ".*", ".*"))
	})
}

func TestLongAndUnusualQueueNames(t *testing.T) {
	t.Parallel()
	onEvery(t, func(t *testing.T, release testrabbit.Release, kind QueueType) {
		w := newFixture(t, release, Options{QueueType: kind, DelayTiers: longTiers.DelayTiers})
		for _, name := range []string{"shop:mail/it's 邮件", strings.Repeat("n", 100), strings.Repeat("n", maxQueueName)} {
			_, err := Transport().QueueName.Parse(name)
			testenv.Must(w.T, err)
			rename := func(b *core.Binding) { b.Queue = name }
			s, _ := w.open(rename)
			w.pushTo(name, named("a"))
			w.done(s, w.receive(s, 1)...)
			w.pushTo(name+".dead", named("b"))
			if got := w.ids(w.deadLetters(rename)); !slices.Equal(got, []string{"b"}) {
				t.Errorf("%s: dead letters %v", name, got)
			}
		}
	})
}

// diff returns the objects that are not ok, as text.
func (w *fixture) diff(b core.Binding) (text string) {
	w.Helper()
	objects, err := w.driver().DiffTopology(w.Context(), b)
	testenv.Must(w.T, err)
	for _, o := range objects {
		if o.State != transport.ObjectOK {
			text += fmt.Sprintf("%s %s: %s %s\n", o.Kind, o.Name, o.State, o.Detail)
		}
	}
	return text
}

func TestTopologyApplyCreatesOnlyMissingObjects(t *testing.T) {
	t.Parallel()
	onReleases(t, func(t *testing.T, release testrabbit.Release) {
		w := managedFixture(t, release, Options{Exchange: "events", DelayTiers: longTiers.DelayTiers})
		w.declareDead(amqp091.Table{"x-max-length": 7})
		w.pushDead(1)
		for range 2 { // diff creates nothing
			w.contains(w.diff(binding()), "queue orders: missing", "exchange events: missing", "binding events -> orders: missing", "queue orders.delay.1h: missing")
		}
		testenv.Must(w.T, w.driver().ApplyTopology(t.Context(), binding(func(b *core.Binding) {
			o := w.options
			o.Declare = DeclareNone
			b.Options = o
		})))
		after := w.diff(binding())
		w.contains(after, "queue orders.dead: different", "x-max-length is 7 (config: not set)", "x-queue-type is classic (config: quorum)")
		if strings.Count(after, "\n") != 1 || w.ready(deadQueue) != 1 {
			t.Errorf("%d dead letters after apply, differences:\n%s", w.ready(deadQueue), after)
		}
		testenv.Must(w.T, w.channel().QueueUnbind(queue, queue, "events", nil))
		w.contains(w.diff(binding()), "binding events -> orders: missing")
	})
}

func TestTemporaryQueueSharesNothingAndIsRemoved(t *testing.T) {
	t.Parallel()
	w := managedFixture(t, testrabbit.V3, Options{Exchange: "events", DeadQueue: "shared", DelayTiers: longTiers.DelayTiers})
	d := w.driver()
	temporary, remove, err := d.TemporaryQueue(binding(), "bench")
	testenv.Must(w.T, err)
	testenv.Must(w.T, d.ApplyTopology(t.Context(), binding()))
	testenv.Must(w.T, d.ApplyTopology(t.Context(), temporary))
	testenv.Must(w.T, remove(t.Context()))
	objects, err := d.Topology(temporary)
	testenv.Must(w.T, err)
	if own, gone := w.diff(binding()), w.diff(temporary); own != "" || strings.Count(gone, "missing") != len(objects) {
		t.Errorf("the process's objects:\n%s\nthe temporary ones:\n%s", own, gone)
	}
}

func TestDrainRemovesOnlyStoredJobsAndKeepsDueTimes(t *testing.T) {
	t.Parallel()
	onEvery(t, func(t *testing.T, release testrabbit.Release, kind QueueType) {
		w := newFixture(t, release, Options{QueueType: kind, DelayTiers: longTiers.DelayTiers})
		due := w.delayed(w.port(), 5*time.Minute, 3*time.Hour)
		const ready = 2 * drainBatch
		w.push(raws(ready)...)
		d := w.driver()
		if err := d.Drain(t.Context(), binding(), 0, func([]transport.StoredJob) error { return errBusy }); !errors.Is(err, errBusy) {
			t.Fatalf("got %v, want the target's error", err)
		}
		eventually(t, "the rejected batch is back", func() bool { return w.ready(queue) == ready })
		moved := map[string]bool{}
		store := func(jobs []transport.StoredJob) error {
			for _, j := range jobs {
				if moved[string(j.Body)] || j.Due.Before(due[j.ID]) || j.Due.Sub(due[j.ID]) > waitTimeout {
					t.Errorf("%s is a duplicate or has the wrong due time %v", j.Body, j.Due)
				}
				moved[string(j.Body)] = true
			}
			return nil
		}
		for _, step := range []struct{ limit, total int }{{30, 30}, {0, ready + 2}, {0, ready + 2}} {
			testenv.Must(w.T, d.Drain(t.Context(), binding(), step.limit, store))
			if len(moved) != step.total {
				t.Fatalf("limit %d: %d jobs moved, want %d", step.limit, len(moved), step.total)
			}
		}
	})
}

func TestStoredDeadLettersKeepTheirRecords(t *testing.T) {
	t.Parallel()
	w := newFixture(t, testrabbit.V3, longTiers)
	j, err := core.Decode([]byte(job("a")))
	testenv.Must(w.T, err)
	records := []*core.DeadRecord{
		{Job: j, Reason: jobrun.ReasonFailed, Error: "why", At: unix(1720764000), Queue: "elsewhere"},
		{Job: j, Error: "written by PHP, without a reason", At: unix(1720764001)},
		{Raw: []byte("not JSON"), Reason: jobrun.ReasonMalformed, At: unix(1720764002)},
	}
	store := w.deadLetters()
	testenv.Must(w.T, errors.Join(store.(core.DeadSink).Store(t.Context(), records)...))
	var got, want []byte
	for _, r := range records {
		want = deadletter.Append(want, &deadletter.Read(deadletter.Append(nil, r)).Record)
	}
	testenv.Must(w.T, deadops.Select(t.Context(), store, deadletter.Filter{}, func(e *deadletter.Entry) error {
		got = deadletter.Append(got, &e.Record)
		return nil
	}))
	if !bytes.Equal(got, want) {
		t.Errorf("got  %s\nwant %s", got, want)
	}
}

func TestDrainKeepsTheOrderOfAnOrderedQueue(t *testing.T) {
	t.Parallel()
	onEvery(t, func(t *testing.T, release testrabbit.Release, kind QueueType) {
		w := newFixture(t, release, Options{QueueType: kind})
		d, b := w.driver(), binding(func(b *core.Binding) { b.Ordering = core.OrderingQueue })
		testenv.Must(w.T, d.ApplyTopology(t.Context(), b))
		for _, id := range numbered(30) {
			w.push(named(id))
		}
		var got []string
		for _, limit := range []int{12, 0} {
			testenv.Must(w.T, d.Drain(t.Context(), b, limit, func(jobs []transport.StoredJob) error {
				for _, j := range jobs {
					got = append(got, j.ID)
				}
				return nil
			}))
			eventually(t, "the rest is back", func() bool { return w.ready(queue) == 30-len(got) })
		}
		if !slices.Equal(got, numbered(30)) {
			t.Errorf("moved %v", got)
		}
	})
}
