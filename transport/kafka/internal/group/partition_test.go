package group

import (
	"context"
	"io"
	"log/slog"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/transport/kafka/internal/health"
	"github.com/goconsumer/consumer/transport/kafka/internal/offsets"
	"github.com/goconsumer/consumer/transport/kafka/internal/queue"
)

// testPartition returns partition 0 of the job topic, on a member without a client.
func testPartition(log io.Writer) *partition {
	s := newSource(context.Background(), &queue.Config{
		Binding: core.Binding{Concurrency: 1, Logger: slog.New(slog.NewTextHandler(log, nil))},
		Window:  2000, SessionTimeout: time.Hour, RebalanceTimeout: time.Hour,
	}, nil)
	return newPartition(s.newMember(health.Jobs), topicPartition{"orders", 0}, [16]byte{})
}

// polledPartition returns an assigned partition with n records from one poll. The second half
// has leader epoch 1.
func polledPartition(n int64) (*member, *partition) {
	p := testPartition(io.Discard)
	m := p.member
	p.assign()
	p.dispatchLimit = n
	m.touchSessionLocked()
	records := make([]*kgo.Record, n)
	for o := range n {
		records[o] = &kgo.Record{Topic: "orders", Offset: o, LeaderEpoch: int32(2 * o / n), Value: []byte("{}")}
	}
	m.buffer(kgo.Fetches{{Topics: []kgo.FetchTopic{{Topic: "orders", Partitions: []kgo.FetchPartition{{Records: records}}}}}})
	return m, p
}

func TestFetchedRecordsAreLoadedInSmallBatches(t *testing.T) {
	t.Parallel()
	const n = 10_000
	m, p := polledPartition(n)
	if p.leaderEpoch != 1 {
		t.Errorf("leader epoch = %d, want 1, that of the last fetched record", p.leaderEpoch)
	}
	m.source.mu.Lock()
	defer m.source.mu.Unlock()
	var next int64
	for next < n {
		if len(p.ready) > p.loadBatch() {
			t.Fatalf("%d entries are ready of %d records", len(p.ready), n)
		}
		ds := m.source.takeLocked(10)
		if len(ds) == 0 {
			t.Fatalf("dispatch stalled after %d of %d records", next, n)
		}
		for _, d := range ds {
			e := d.Native.(*entry)
			if e.record.Offset != next {
				t.Fatalf("dispatched offset %d, want %d", e.record.Offset, next)
			}
			next++
			m.source.finishLocked(e, func(error) {})
		}
	}
	if p.progress.Base != n || p.buffered() != 0 {
		t.Errorf("%d of %d records are finished and %d buffered", p.progress.Base, n, p.buffered())
	}
}

func TestPollingResumesWhenAFullPartitionIsUnassigned(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		m, p := polledPartition(10_000)
		var resumed atomic.Bool
		go func() { resumed.Store(m.awaitRoom()) }()
		synctest.Wait()
		if resumed.Load() {
			t.Error("a member with a full buffer polls")
		}
		m.source.mu.Lock()
		p.unassign()
		m.source.mu.Unlock()
		synctest.Wait()
		if !resumed.Load() {
			t.Error("the member still waits for room")
		}
	})
}

func TestDueTopicResumesAfterACrashWithFullMetadata(t *testing.T) {
	t.Parallel()
	p := testPartition(io.Discard)
	p.kind = dueTopic
	for o := range int64(offsets.MaxCrashRecords) {
		p.crashes.Records = append(p.crashes.Records, offsets.CrashRecord{Offset: o, N: 1})
		p.ready = append(p.ready, &entry{part: p, record: &kgo.Record{Offset: o}, crashes: 1})
	}
	if e := p.nextDispatchable(true); e != nil || len(p.reserved) != int(p.maxCrashedReserved()) {
		t.Errorf("%d records are reserved, want %d", len(p.reserved), p.maxCrashedReserved())
	}
}

func TestLowestOffsetCanAlwaysBeReserved(t *testing.T) {
	t.Parallel()
	p := testPartition(io.Discard)
	p.strict, p.metadataFull = true, true // only the lowest offset fits
	p.retries = offsets.Retries{{Offset: 0, Attempt: 2}}
	lowest := &entry{part: p, record: &kgo.Record{Offset: 0}, retry: &p.retries[0], key: &keyQueue{}}
	p.ready = []*entry{lowest}
	for o := range int64(offsets.MaxCrashRecords) {
		e := &entry{part: p, record: &kgo.Record{Offset: o + 1}, key: &keyQueue{}}
		p.ready = append(p.ready, e)
		if p.crashes.HasRoom(e.record.Offset, false, offsets.Limit{}) {
			p.crashes.SetInFlight(e.record.Offset, true)
			e.reserved, e.dispatchable = true, true
		}
	}
	if e := p.nextDispatchable(true); e != nil || !slices.Equal(p.reserved, []*entry{lowest}) {
		t.Errorf("dispatched %v and reserved %d records, want only a reservation of the lowest offset", e, len(p.reserved))
	}
}

// After a truncation, the same offsets can hold records that have not run.
func TestCommitFromBeforeATruncationTrimsNothing(t *testing.T) {
	t.Parallel()
	p := testPartition(io.Discard)
	p.kind, p.stale = dueTopic, true
	p.member.applyCommit(&snapshot{part: p, offset: kgo.EpochOffset{Offset: 7}})
	if at, ok := p.member.trimOffsets[p]; ok {
		t.Errorf("records below offset %d would be deleted", at)
	}
}
