package kafka

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/core/tier"
)

// stock gives a member without a client a partition, and n records of it that one poll has
// brought, the second half from a later leader.
func stock(number int32, n int64) (*member, *partition) {
	s := &source{topology: topology{options: Options{}.withDefaults()}, binding: core.Binding{Concurrency: 1}, window: tier.NewWindow(func([]*entry) {}), quit: context.Background()}
	m := &member{source: s, hungry: make(chan struct{}, 1), nudged: make(chan struct{}, 1), parts: map[string]map[int32]*partition{}}
	p := newPartition(m, "orders", number)
	p.mark = n
	m.answeredLocked()
	m.own(p)
	records := make([]*kgo.Record, n)
	for o := range n {
		records[o] = &kgo.Record{Topic: "orders", Partition: number, Offset: o, LeaderEpoch: int32(2 * o / n), Value: []byte("{}")}
	}
	m.take(kgo.Fetches{{Topics: []kgo.FetchTopic{{Topic: "orders", Partitions: []kgo.FetchPartition{{Partition: number, Records: records}}}}}})
	return m, p
}

// TestWhatAPollBringsIsReadOnAsItIsRun: in its order, all of it, with few entries at a time.
func TestWhatAPollBringsIsReadOnAsItIsRun(t *testing.T) {
	t.Parallel()
	const n = 10_000
	m, p := stock(0, n)
	if p.epoch != 1 {
		t.Errorf("the log goes on after leader epoch %d, want that of the last record that was polled, 1", p.epoch)
	}
	m.source.mu.Lock()
	defer m.source.mu.Unlock()
	var next int64
	for next < n {
		if len(p.ready) > p.readAhead() {
			t.Fatalf("%d entries are ready of %d records", len(p.ready), n)
		}
		ds := m.source.takeLocked(10)
		if len(ds) == 0 {
			t.Fatalf("nothing comes after %d of %d records", next, n)
		}
		for _, d := range ds {
			e := d.Native.(*entry)
			if e.record.Offset != next {
				t.Fatalf("offset %d comes, want %d", e.record.Offset, next)
			}
			next++
			m.source.finishLocked(e, func(error) {})
		}
	}
	if p.progress.Base != n || p.onHand() != 0 {
		t.Errorf("%d of %d records are finished and %d on hand", p.progress.Base, n, p.onHand())
	}
}

// TestAMemberReadsOnWhenWhatFilledItIsTakenAway: its other partitions have jobs, too.
func TestAMemberReadsOnWhenWhatFilledItIsTakenAway(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		m, p := stock(0, 10_000)
		var goesOn atomic.Bool
		go func() { goesOn.Store(m.waitRoom()) }()
		synctest.Wait()
		if goesOn.Load() {
			t.Error("a member that has enough on hand reads more")
		}
		m.source.mu.Lock()
		m.source.dropLocked(p, core.ErrStale)
		m.source.mu.Unlock()
		synctest.Wait()
		if !goesOn.Load() {
			t.Error("the member still waits for room")
		}
	})
}
