package group

import (
	"sync"
	"unsafe"

	"github.com/twmb/franz-go/pkg/kgo"
)

// A broker limits a fetch by its compressed size. Small records take up to 30 times that once they are
// decoded, and a member holds two fetches: the one that it dispatches, and the client's next one. A
// cluster.Decompressor is the hard limit, for records that grow more than those before them.

const (
	// fetchMemory is what the records of one fetch should occupy.
	fetchMemory = 8 << 20
	// firstFetchBytes applies until a fetch has shown how much the records grow.
	firstFetchBytes = 512 << 10
	// minFetchBytes is below any batch that matters. A broker always returns the first batch whole.
	minFetchBytes = 1 << 10
	// minPartitionBytes keeps a member with many partitions from fetching parts of batches.
	minPartitionBytes = 64 << 10
)

// fetchSizer derives the limits of the next fetch from the previous batches. It is a hook of the client.
type fetchSizer struct {
	mu               sync.Mutex
	fetched, decoded int64 // bytes since the last call of limits
	batches          int64
}

var _ kgo.HookFetchBatchRead = (*fetchSizer)(nil)

// OnFetchBatchRead implements kgo.HookFetchBatchRead.
func (f *fetchSizer) OnFetchBatchRead(_ kgo.BrokerMetadata, _ string, _ int32, batch kgo.FetchBatchMetrics) {
	const batchHeader, perRecord = 61, int64(unsafe.Sizeof(kgo.Record{}))
	if batch.NumRecords == 0 { // It may not have been decompressed.
		return
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.batches++
	f.fetched += batchHeader + int64(batch.CompressedBytes)
	f.decoded += batchHeader + int64(batch.UncompressedBytes) + int64(batch.NumRecords)*perRecord
}

// limits returns the limits of a fetch of that many partitions. ok is false if no batch has arrived
// since the last call.
func (f *fetchSizer) limits(partitions int) (total, perPartition int32, ok bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.batches == 0 {
		return 0, 0, false
	}
	bytes := min(fetchMemory*f.fetched/f.decoded, FetchMaxBytes)
	// Only the first partition of a response gets a batch that exceeds its limit.
	share := max(bytes/int64(max(partitions, 1)), 2*f.fetched/f.batches, minPartitionBytes)
	f.fetched = 0
	f.decoded = 0
	f.batches = 0
	bytes = max(bytes, minFetchBytes)
	return int32(bytes), int32(min(share, bytes, FetchMaxPartitionBytes)), true
}

// resizeFetches applies the sizer's limits.
func (m *member) resizeFetches() {
	partitions := 0
	m.source.mu.Lock()
	for _, parts := range m.parts {
		partitions += len(parts)
	}
	m.source.mu.Unlock()
	if total, perPartition, ok := m.sizer.limits(partitions); ok {
		m.client.UpdateFetchMaxBytes(total, perPartition)
	}
}
