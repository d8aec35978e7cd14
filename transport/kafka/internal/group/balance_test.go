package group_test

import (
	"slices"
	"testing"

	"github.com/goconsumer/consumer/transport/kafka"
	"github.com/goconsumer/consumer/transport/kafka/internal/group"
	"github.com/goconsumer/consumer/transport/kafka/internal/testqueue"
)

func TestEveryWorkerGetsItsShareOfTheDueTopic(t *testing.T) {
	t.Parallel()
	const partitions, workers = 8, 4
	q := testqueue.New(t, partitions, kafka.Options{})
	var sources []*group.Source
	for range workers {
		s, _, _ := q.Open()
		sources = append(sources, s)
		lacksShare := func(s *group.Source) bool {
			return min(len(s.Assigned(q.Topics().Due())), len(s.Assigned(q.Topic))) < partitions/len(sources)
		}
		testqueue.Eventually(t, "the partitions are spread", func() bool { return !slices.ContainsFunc(sources, lacksShare) })
	}
}
