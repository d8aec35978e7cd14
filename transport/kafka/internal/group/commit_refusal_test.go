package group_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/shared/setuperr"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/testkafka"
	"github.com/goconsumer/consumer/transport"
	"github.com/goconsumer/consumer/transport/kafka"
	"github.com/goconsumer/consumer/transport/kafka/internal/testqueue"
)

// eachProtocol runs a parallel subtest for both group protocols.
func eachProtocol(t *testing.T, test func(*testing.T, kafka.Protocol)) {
	t.Helper()
	for _, protocol := range []kafka.Protocol{kafka.ProtocolClassic, kafka.ProtocolNext} {
		t.Run(string(protocol), func(t *testing.T) {
			t.Parallel()
			test(t, protocol)
		})
	}
}

func TestCommitsFitTheLimitsOfTheBroker(t *testing.T) {
	t.Parallel()
	server := testkafka.StartSecured(t, "offset.metadata.max.bytes=1024").Server
	t.Run("strict retries of 200 keys all run", func(t *testing.T) {
		eachProtocol(t, func(t *testing.T, protocol kafka.Protocol) {
			runFailingKeys(testqueue.NewOn(t, server, 1, kafka.Options{Protocol: protocol, RetryOrder: core.RetryStrict}))
		})
	})
	t.Run("a job that always fails holds up no other key", func(t *testing.T) {
		runBesideABadJob(testqueue.NewOn(t, server, 1, kafka.Options{RetryOrder: core.RetryStrict}))
	})
	t.Run("due jobs run side by side", func(t *testing.T) { runDueJobsAfterARefusal(testqueue.NewOn(t, server, 1, kafka.Options{})) })
	t.Run("a commit of many partitions is divided", func(t *testing.T) {
		const partitions = 60
		q := testqueue.NewOn(t, server, partitions, kafka.Options{})
		server.SetTopicConfig(t, "__consumer_offsets", "max.message.bytes", "4000")
		for number := range int32(partitions) {
			q.Push(number, testqueue.Job("a"))
		}
		_, err := q.Admin.CreateTopics(t.Context(), 1, 1, map[string]*string{"retention.ms": new("-1")}, q.Topics().Retries()...)
		testenv.Must(t, err)
		testenv.Must(t, q.NewDriver().Drain(t.Context(), q.Binding(), partitions/2, func([]transport.StoredJob) error { return nil }))
		s, _, _ := q.Open()
		q.Done(s, q.Receive(s, partitions/2)...)
		testenv.Must(t, s.Close(t.Context()))
		if stats, err := q.Inspect(); err != nil || *stats.Ready != 0 {
			t.Errorf("jobs are left: %v", err)
		}
	})
}

func produceKeys(q *testqueue.Queue, keys int) {
	q.Ordering = core.OrderingKey
	var records []*kgo.Record
	for i := range keys {
		records = append(records, &kgo.Record{Topic: q.Topic, Key: fmt.Append(nil, i), Value: []byte(testqueue.Job(fmt.Sprint(i)))})
	}
	q.Produce(records...)
}

func runBesideABadJob(q *testqueue.Queue) {
	const keys = 150
	produceKeys(q, keys)
	var succeeded atomic.Int64
	q.StartWorker(func(_ context.Context, job *core.Job) error {
		if job.ID == "0" {
			return core.RetryAfter(time.Hour, errors.New("the job is bad"))
		}
		if job.Attempt == 1 {
			return errors.New("the service is down")
		}
		succeeded.Add(1)
		return nil
	}, func(c *core.EngineConfig) { c.Retry.BaseDelay = time.Second })
	testqueue.Eventually(q, "the other jobs have succeeded", func() bool { return succeeded.Load() == keys-1 })
}

func runFailingKeys(q *testqueue.Queue) {
	const keys, failuresOfFirst = 200, 3
	produceKeys(q, keys)
	var runsOfFirst, succeeded atomic.Int64
	q.StartWorker(func(_ context.Context, job *core.Job) error {
		if job.ID == "0" {
			runsOfFirst.Add(1)
		}
		if runsOfFirst.Load() <= failuresOfFirst {
			return errors.New("the service is down")
		}
		succeeded.Add(1)
		return nil
	}, func(c *core.EngineConfig) { c.Retry.BaseDelay = time.Second })
	testqueue.Eventually(q, "all jobs are committed", func() bool {
		at, _ := q.Committed(q.Topic, 0)
		return at.Base == keys
	})
	if succeeded.Load() != keys {
		q.Errorf("%d jobs have succeeded, want %d", succeeded.Load(), keys)
	}
}

// The due topic sets room aside for its crash counts, which must shrink with the limit.
func runDueJobsAfterARefusal(q *testqueue.Queue) {
	const jobs = 20
	s, _, _ := q.Open()
	s.RefuseMetadata(1025)
	for _, body := range testqueue.Jobs(jobs) {
		q.Produce(testqueue.Record(q.Topics().Due(), []byte(body)))
	}
	q.Done(s, q.Receive(s, jobs)...)
}

func TestABrokerThatRefusesAllCommitMetadataStopsTheProcess(t *testing.T) {
	t.Parallel()
	q := testqueue.NewOn(t, testkafka.StartSecured(t, "offset.metadata.max.bytes=10").Server, 1, kafka.Options{})
	s, _, _ := q.Open()
	ctx, cancel := context.WithTimeout(t.Context(), testqueue.Timeout)
	defer cancel()
	_, err := s.Receive(ctx, 1)
	if !setuperr.Is(err) || !strings.Contains(err.Error(), "offset.metadata.max.bytes") {
		t.Errorf("got %v, want a setup error that names the setting", err)
	}
}
