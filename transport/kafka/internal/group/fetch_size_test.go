package group

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
)

func TestFetchLimitsFollowTheDecodedSize(t *testing.T) {
	t.Parallel()
	small := kgo.FetchBatchMetrics{NumRecords: 1000, CompressedBytes: 20_000, UncompressedBytes: 250_000}
	large := kgo.FetchBatchMetrics{NumRecords: 1, CompressedBytes: 100_000, UncompressedBytes: 100_000}
	packed := kgo.FetchBatchMetrics{NumRecords: 1, CompressedBytes: 1000, UncompressedBytes: 10 << 20}
	for name, test := range map[string]struct {
		batch               kgo.FetchBatchMetrics
		partitions          int
		total, perPartition int32 // within a tenth
	}{
		"small records, one partition":   {small, 1, 410_000, 410_000},
		"small records, four partitions": {small, 4, 410_000, 102_000},
		"small records, many partitions": {small, 100, 410_000, minPartitionBytes},
		"large records, few partitions":  {large, 4, FetchMaxBytes, FetchMaxPartitionBytes},
		"large records, many partitions": {large, 1000, FetchMaxBytes, 200_000},
		"extreme compression":            {packed, 0, minFetchBytes, minFetchBytes},
	} {
		var sizer fetchSizer
		sizer.OnFetchBatchRead(kgo.BrokerMetadata{}, "q", 0, test.batch)
		total, perPartition, _ := sizer.limits(test.partitions)
		near := func(got, want int32) bool { return max(got-want, want-got) <= want/10 }
		if !near(total, test.total) || !near(perPartition, test.perPartition) {
			t.Errorf("%s: got %d and %d per partition, want about %d and %d", name, total, perPartition, test.total, test.perPartition)
		}
		if _, _, ok := sizer.limits(test.partitions); ok {
			t.Errorf("%s: the limits changed without a batch", name)
		}
	}
}
