package producer

import (
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
)

// unconfirmedCounts lists the partitions from the last to the first, as the client does.
type unconfirmedCounts []int64

func (c *unconfirmedCounts) Rem() int { return len(*c) }

func (c *unconfirmedCounts) Next() (int, int64) {
	last := len(*c) - 1
	count := (*c)[last]
	*c = (*c)[:last]
	return last, count
}

func TestABurstKeepsItsBatchesAndAvoidsASlowPartition(t *testing.T) {
	t.Parallel()
	const inARow, slow = 10, 1000
	p := &topicPartitioner{current: 3}
	counts := unconfirmedCounts{0, slow, 0, 0}
	var got []int
	for range 3 * inARow {
		iterator := counts
		number := p.PartitionByBackup(&kgo.Record{Value: make([]byte, 200)}, len(counts), &iterator)
		counts[number]++
		got = append(got, number)
	}
	want := slices.Concat(slices.Repeat([]int{0}, inARow), slices.Repeat([]int{2}, inARow), slices.Repeat([]int{3}, inARow))
	if !slices.Equal(got, want) {
		t.Errorf("got the partitions %v, want %v", got, want)
	}
}
