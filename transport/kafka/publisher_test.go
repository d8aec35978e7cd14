package kafka_test

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/transport/kafka"
	"github.com/goconsumer/consumer/transport/kafka/internal/testqueue"
)

func TestABurstIsSpreadAndKeysKeepTheirPartitions(t *testing.T) {
	t.Parallel()
	const partitions, jobs = 6, 300
	q := testqueue.New(t, partitions, kafka.Options{})
	body := []byte(testqueue.Job(strings.Repeat("x", 150)))
	var burst []core.Message
	for i := range jobs {
		burst = append(burst, core.Message{Body: body}, core.Message{Body: body, Key: fmt.Sprint("key", i)})
	}
	testenv.Must(t, errors.Join(q.Publisher().Publish(t.Context(), burst)...))

	standard := kgo.StickyKeyPartitioner(nil).ForTopic(q.Topic)
	keyless := map[int32]int{}
	for _, r := range q.Server.Records(t, q.Topic) {
		if r.Key == nil {
			keyless[r.Partition]++
			continue
		}
		want := standard.Partition(r, partitions)
		if int(r.Partition) != want {
			t.Errorf("%s is in partition %d, want %d", r.Key, r.Partition, want)
		}
	}
	if len(keyless) <= partitions/2 {
		t.Errorf("the partitions have these numbers of jobs without a key: %v", keyless)
	}
}

func TestJobsThatArePublishedOneByOneTakeThePartitionsInTurn(t *testing.T) {
	t.Parallel()
	const partitions = 8
	q := testqueue.New(t, partitions, kafka.Options{})
	port := q.Publisher()
	for _, body := range testqueue.Jobs(2 * partitions) {
		testenv.Must(t, errors.Join(port.Publish(t.Context(), []core.Message{{Body: []byte(body)}})...))
	}
	counts := make([]int, partitions)
	for _, r := range q.Server.Records(t, q.Topic) {
		counts[r.Partition]++
	}
	if !slices.Equal(counts, slices.Repeat([]int{2}, partitions)) {
		t.Errorf("the partitions have %v jobs, want 2 each", counts)
	}
}
