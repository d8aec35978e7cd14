package main

import (
	"context"
	"errors"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

const rawKafka = "raw franz-go"

// The limits of what is fetched, which are those of this project's driver.
const (
	kafkaFetchBytes          = 8 << 20
	kafkaFetchPartitionBytes = 512 << 10
	kafkaFetchWait           = 250 * time.Millisecond
)

// kafkaRaw is the limit: what a poll brings is handed to the workers in any order, and
// committed when all of it is done. It has no retries, dead letters, time limits, order by
// key or crash counts.
func kafkaRaw() contender {
	return contender{
		name:      rawKafka,
		about:     "franz-go: each poll's records to the workers in any order, committed when all are done; the same fetch limits as this project's; the limit",
		consume:   consumeRawKafka,
		publisher: publishRawKafka,
		feeder:    publishRawKafka,
		held:      heldInTopic,
		lacks:     map[string]string{"retry 100ms": "has no retries"},
	}
}

func consumeRawKafka(ctx context.Context, addr string, w worker) (func() error, error) {
	client, err := kgo.NewClient(kgo.SeedBrokers(urlOf(addr)),
		kgo.ConsumerGroup(group), kgo.ConsumeTopics(queueOf(addr)), kgo.DisableAutoCommit(),
		kgo.FetchMaxBytes(kafkaFetchBytes), kgo.FetchMaxPartitionBytes(kafkaFetchPartitionBytes), kgo.FetchMaxWait(kafkaFetchWait))
	if err != nil {
		return nil, err
	}
	records := make(chan *kgo.Record, w.concurrency)
	var failed atomic.Bool
	var unfinished, workers sync.WaitGroup
	for range w.concurrency {
		workers.Go(func() {
			for r := range records {
				if !handleRaw(ctx, w, r.Value) {
					failed.Store(true)
				}
				unfinished.Done()
			}
		})
	}
	poll := func(ctx context.Context) error {
		defer workers.Wait()
		defer close(records)
		for {
			fetches := client.PollFetches(ctx)
			if ctx.Err() != nil {
				return nil
			}
			unfinished.Add(fetches.NumRecords())
			fetches.EachRecord(func(r *kgo.Record) { records <- r })
			unfinished.Wait()
			if failed.Load() {
				return errors.New("raw: a job failed and stays uncommitted")
			}
			if err := errors.Join(fetches.Err(), client.CommitUncommittedOffsets(ctx)); err != nil {
				logRaw(ctx, err)
			}
		}
	}
	return background(ctx, poll, func() error { client.Close(); return nil }), nil
}

// publishRawKafka waits for all of a batch together.
func publishRawKafka(ctx context.Context, addr string) (publish, error) {
	return publishRecords(envelopeRecord)(ctx, addr)
}

// publishRecords gives each record its order's id as the key.
func publishRecords(record func(orderPaid) *kgo.Record) connectPublisher {
	return func(_ context.Context, addr string) (publish, error) {
		client, err := kgo.NewClient(kgo.SeedBrokers(urlOf(addr)), kgo.DefaultProduceTopic(queueOf(addr)), kgo.ProducerLinger(0))
		if err != nil {
			return nil, err
		}
		return func(batch []orderPaid) error {
			records := make([]*kgo.Record, len(batch))
			for i, p := range batch {
				records[i] = record(p)
				records[i].Key = strconv.AppendInt(nil, int64(p.OrderID), 10)
			}
			return client.ProduceSync(context.Background(), records...).FirstErr()
		}, nil
	}
}
