package redis

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/shared/keyqueue"
)

func ordered(b *core.Binding) {
	b.Ordering = core.OrderingKey
	b.RetryOrder = core.RetryStrict
}

func fair(b *core.Binding) { b.FairBy = "meta.partitionKey" }

// keyedJob returns the envelope of a job whose id is KEY-NUMBER.
func keyedJob(id string) string {
	key, _, _ := strings.Cut(id, "-")
	return strings.Replace(job(id), `"meta":{}`, `"meta":{"partitionKey":"`+key+`"}`, 1)
}

func (w *fixture) publishKeyed(change func(*core.Binding), ids ...string) {
	w.Helper()
	port, err := w.driver(quick).OpenPublisher(w.Context(), binding(change))
	if err != nil {
		w.Fatal(err)
	}
	var msgs []core.Message
	for _, id := range ids {
		msgs = append(msgs, core.Message{Body: []byte(keyedJob(id))})
	}
	err = errors.Join(port.Publish(w.Context(), msgs)...)
	if err != nil {
		w.Fatal(err)
	}
}

// receiveIDs fails unless the next deliveries are these, in any order.
func (w *fixture) receiveIDs(s *source, want ...string) []*core.Delivery {
	w.Helper()
	ds := w.receive(s, len(want))
	var got []string
	for _, d := range ds {
		got = append(got, keyqueue.JobID(d.Body))
	}
	slices.Sort(got)
	if !slices.Equal(got, want) {
		w.Fatalf("received %q, want %q", got, want)
	}
	return ds
}

// wantNoGroups fails if a key of the groups is left that does not expire.
func (w *fixture) wantNoGroups() {
	w.Helper()
	for _, key := range w.raw.Keys(w.Context(), w.keys.Ready+":keys:*").Val() {
		if w.raw.TTL(w.Context(), key).Val() == -1 {
			w.Errorf("%s is left", key)
		}
	}
}

func TestAnEmptyKeyLeavesNothingBehind(t *testing.T) {
	t.Parallel()
	for name, change := range map[string]func(*core.Binding){"ordered": ordered, "fair": fair} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := newFixture(t)
			w.publishKeyed(change, slices.Repeat([]string{"a-0"}, 20)...)
			s, _ := w.open(quick, change)
			failed := w.receive(s, 1)[0]
			w.settle(s, core.Settlement{D: failed, Verdict: core.VerdictRetry, Next: failed.Body, Delay: time.Millisecond, StaysFirst: name == "ordered"})
			for range 20 {
				w.settleAll(s, core.VerdictDone, w.receive(s, 1)...)
			}
			w.wantNoGroups()
		})
	}
}

func TestAKeyGoesOnAfterItsProcessingListIsDeleted(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	w.publishKeyed(ordered, "a-0", "a-1")
	s, _ := w.open(quick, ordered)
	lost := w.receiveIDs(s, "a-0")
	w.raw.Del(t.Context(), w.raw.Keys(t.Context(), w.keys.Processing+"*").Val()...)
	w.settle(s, core.Settlement{D: lost[0], Verdict: core.VerdictDone})
	w.receiveIDs(s, "a-1")
}

func TestTheDocumentedPublisherACLSufficesForAKeyedQueue(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	grant(t, w.raw, "publisher", documentedACL(t, "publisher")...)
	s, _ := w.open(quick, ordered)
	w.url = as("publisher", w.server)
	w.publishKeyed(ordered, "a-0", "a-1", "b-0")
	w.settleAll(s, core.VerdictDone, w.receiveIDs(s, "a-0", "b-0")...)
	w.settleAll(s, core.VerdictDone, w.receiveIDs(s, "a-1")...)
	w.wantNoGroups()
}

func TestAKeyedQueueDrainsWhileMemoryIsFull(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	w.publishKeyed(ordered, "a-0", "a-1")
	s, _ := w.open(quick, ordered)
	pipe := w.raw.TxPipeline()
	pipe.LPush(t.Context(), w.keys.Ready, keyedJob("a-2"))
	pipe.ConfigSet(t.Context(), "maxmemory", "1")
	_, err := pipe.Exec(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	for _, id := range []string{"a-0", "a-1", "a-2"} {
		w.settleAll(s, core.VerdictDone, w.receiveIDs(s, id)...)
	}
	w.wantNoGroups()
}

func TestDrainTakesTheJobsOfABlockedKeyInOrder(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	w.publishKeyed(ordered, "a-0", "a-1", "a-2")
	s, _ := w.open(quick, ordered)
	failed := w.receive(s, 1)[0]
	w.settle(s, core.Settlement{D: failed, Verdict: core.VerdictRetry, Next: failed.Body, Delay: time.Hour, StaysFirst: true})
	w.close(s)
	var got []string
	for _, moved := range w.drainJobs(0) {
		got = append(got, keyqueue.JobID(moved.Body))
	}
	if !slices.Equal(got, []string{"a-0", "a-1", "a-2"}) {
		t.Errorf("moved %q", got)
	}
	w.wantNoGroups()
}

func TestAKeyedQueueWithoutAWorkerIsFound(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	w.publishKeyed(func(b *core.Binding) {
		fair(b)
		b.Queue = "other"
	}, "a-0", "b-0")
	got, _ := unserved(t, w.driver(Options{}))
	if got != "other=2" {
		t.Errorf("found %q, want other=2", got)
	}
}

// If key a were free, it would get its turn before key b.
func TestAPublishDoesNotFreeAKeyWhoseLastJobRuns(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	w.publishKeyed(ordered, "a-0")
	s, _ := w.open(quick, ordered)
	running := w.receiveIDs(s, "a-0")
	w.publishKeyed(ordered, "a-1", "b-0")
	w.receiveIDs(s, "b-0")
	w.settleAll(s, core.VerdictDone, running...)
	w.receiveIDs(s, "a-1")
}

func TestAPublishDoesNotOvertakeAnUnfiledJob(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	w.push(keyedJob("a-0"))
	w.publishKeyed(ordered, "a-1")
	s, _ := w.open(quick, ordered)
	w.settleAll(s, core.VerdictDone, w.receiveIDs(s, "a-0")...)
	w.receiveIDs(s, "a-1")
}

func TestOnlyTheJobThatBlocksAKeyResumesIt(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	w.publishKeyed(ordered, "a-0", "a-1")
	s, _ := w.open(quick, ordered)
	failed := w.receive(s, 1)[0]
	w.settle(s, core.Settlement{D: failed, Verdict: core.VerdictRetry, Next: failed.Body, Delay: time.Hour, StaysFirst: true})
	resume := func(id string, want bool) {
		t.Helper()
		isFirst, err := w.driver(quick).ResumeKey(t.Context(), binding(ordered), "a", id)
		if isFirst != want || err != nil {
			t.Errorf("%s is first: %v, %v; want %v", id, isFirst, err, want)
		}
	}
	resume("a-1", false)
	w.publishKeyed(ordered, "b-0")
	w.receiveIDs(s, "b-0")
	resume("a-0", true)
	w.receiveIDs(s, "a-0")
}
