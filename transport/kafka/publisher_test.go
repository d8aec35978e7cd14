package kafka_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/testproxy"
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

func TestALargeJobKeepsItsPlaceInItsKey(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		bytes int
		limit string // set once the publisher has read the first one
	}{"refused by the client": {1_200_000, "1048588"}, "refused by the broker": {400_000, "5000"}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			q := testqueue.New(t, 1, kafka.Options{})
			port := q.Publisher()
			q.Server.SetTopicConfig(t, q.Topic, "max.message.bytes", c.limit)
			var batch []core.Message
			for _, body := range []string{"1", strings.Repeat("2", c.bytes), "3", "4", "5"} {
				batch = append(batch, core.Message{Body: []byte(body), Key: "k"})
			}
			testenv.Must(t, errors.Join(port.Publish(t.Context(), batch)...))
			var order []byte
			for _, r := range q.Server.Records(t, q.Topic) {
				order = append(order, r.Value[0])
			}
			if string(order) != "12345" {
				t.Errorf("the jobs are stored as %s", order)
			}
		})
	}
}

func TestAPublishOutlastsTheCallersThatGiveUpInAStall(t *testing.T) {
	t.Parallel()
	q := testqueue.New(t, 1, kafka.Options{})
	d, proxy := testqueue.NewDriver(q, q.Server, q.Options)
	port, err := d.OpenPublisher(t.Context(), q.Binding())
	testenv.Must(t, err)
	defer port.Close(t.Context())
	publish := func(timeout time.Duration, body string) error {
		ctx, cancel := context.WithTimeout(t.Context(), timeout)
		defer cancel()
		return errors.Join(port.Publish(ctx, []core.Message{{Body: []byte(body)}})...)
	}
	testenv.Must(t, publish(time.Minute, "first"))
	proxy.Stall(testproxy.ToServer)
	for range 20 { // Some stay in the client, which keeps up to five requests in flight.
		if err := publish(10*time.Millisecond, "impatient"); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("on a stalled broker: %v", err)
		}
	}
	time.AfterFunc(3*time.Second, func() { proxy.Resume(testproxy.ToServer) })
	testenv.Must(t, publish(time.Minute, "patient"))
	records := q.Server.Records(t, q.Topic)
	if last := string(records[len(records)-1].Value); last != "patient" {
		t.Errorf("the last record is %s", last)
	}
}
