package main

import (
	"context"
	"errors"
	"time"

	"github.com/hibiken/asynq"
)

const asynqName = "asynq"

// asynqQueue is hibiken/asynq as its documentation sets it up: polling intervals
// are its defaults (an empty queue is looked at once a second, due retries every
// five seconds), and the pool of connections is large enough for every worker.
func asynqQueue() contender {
	return contender{
		name:      asynqName,
		about:     "hibiken: Server and Client, default intervals (an empty queue is polled each second, due retries each 5 s)",
		consume:   consumeAsynq,
		publisher: asynqPublisher,
		feeder:    asynqPublisher,
		held:      heldByAsynq,
		lacks:     map[string]string{"enqueue 64": "publishes no batches"},
	}
}

// asynqWithRetention keeps its finished tasks, as tracking does.
func asynqWithRetention() contender {
	peer := asynqQueue()
	peer.name = asynqRetained
	peer.lacks = nil
	peer.feeder = func(ctx context.Context, addr string) (publish, error) {
		return asynqPublisherWith(ctx, addr, asynq.Retention(24*time.Hour))
	}
	peer.publisher = peer.feeder
	return peer
}

// asynqMaxRetry is how often this project, too, tries again.
const asynqMaxRetry = 4

func asynqRedis(addr string, connections int) asynq.RedisClientOpt {
	return asynq.RedisClientOpt{Addr: addr, PoolSize: connections}
}

func consumeAsynq(ctx context.Context, addr string, w worker) (func() error, error) {
	// ownLoops counts asynq's own loops, such as its heartbeat and its forwarder.
	const ownLoops = 10
	server := asynq.NewServer(asynqRedis(addr, w.concurrency+ownLoops), asynq.Config{
		BaseContext:    func() context.Context { return ctx },
		Concurrency:    w.concurrency,
		Queues:         forEachQueue(w, queue, 1),
		RetryDelayFunc: func(int, error, *asynq.Task) time.Duration { return w.retryDelay },
		LogLevel:       asynq.FatalLevel,
	})
	mux := asynq.NewServeMux()
	mux.HandleFunc(jobType, func(ctx context.Context, task *asynq.Task) error {
		payload, err := decodeJob(task.Payload())
		if err != nil {
			return errors.Join(err, asynq.SkipRetry)
		}
		return w.handle(ctx, payload)
	})
	if err := server.Start(mux); err != nil {
		return nil, err
	}
	return func() error {
		server.Shutdown()
		return nil
	}, nil
}

func asynqPublisher(ctx context.Context, addr string) (publish, error) {
	return asynqPublisherWith(ctx, addr)
}

func asynqPublisherWith(ctx context.Context, addr string, options ...asynq.Option) (publish, error) {
	client := asynq.NewClient(asynqRedis(addr, 1))
	return func(batch []orderPaid) error {
		for _, p := range batch {
			task := asynq.NewTask(jobType, encodeJob(p), options...)
			if _, err := client.EnqueueContext(ctx, task, asynq.Queue(queue), asynq.MaxRetry(asynqMaxRetry), asynq.Timeout(handlerTimeout)); err != nil {
				return err
			}
		}
		return nil
	}, nil
}

// heldByAsynq counts pending and active tasks; what waits for a retry is no list
// and is not drained.
func heldByAsynq(ctx context.Context, p probe) (int64, error) {
	prefix := "asynq:{" + queue + "}:"
	return lengths(ctx, p.(*redisProbe).rdb, []string{prefix + "pending", prefix + "active"})
}
