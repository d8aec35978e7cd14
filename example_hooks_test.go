package consumer_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"time"

	"github.com/goconsumer/consumer"
	"github.com/goconsumer/consumer/transport/redis"
	"github.com/goconsumer/consumer/transport/redis/embedded"
)

type tenantKey struct{}

func ExampleClient_Use() {
	worker, start := newExampleWorker()
	worker.Client().Use(func(next consumer.PublishFunc) consumer.PublishFunc {
		return func(ctx context.Context, jobs []consumer.NewJob) error {
			for _, job := range jobs {
				err := job.Meta.Set("tenantId", ctx.Value(tenantKey{}))
				if err != nil {
					return err
				}
			}
			return next(ctx, jobs)
		}
	})
	tenants := make(chan string)
	CloseOrder.Handle(worker, func(ctx context.Context, _ Order) error {
		tenants <- consumer.JobFrom(ctx).Meta.String("tenantId")
		return nil
	})
	defer start()()

	request := context.WithValue(context.Background(), tenantKey{}, "acme")
	_, err := CloseOrder.Publish(request, worker.Client(), Order{ID: 7})
	check(err)
	fmt.Println(<-tenants)
	// Output: acme
}

func ExampleWorker_OnFinalFailure() {
	worker, start := newExampleWorker()
	CloseOrder.Handle(worker, func(context.Context, Order) error { return consumer.Fail(errors.New("no such order")) })
	reports := make(chan string)
	worker.OnFinalFailure(func(_ context.Context, failure consumer.FinalFailure) {
		reports <- fmt.Sprintf("%s in %s has %s: %s", failure.Job.Type, failure.Queue, failure.Reason, failure.Error)
	})
	defer start()()

	_, err := CloseOrder.Publish(context.Background(), worker.Client(), Order{ID: 7})
	check(err)
	fmt.Println(<-reports)
	// Output: order.close in orders has failed: no such order
}

func ExampleDefinition_Schedule() {
	worker, start := newExampleWorker()
	CloseOrder.Handle(worker, closeNothing)
	defer start()()

	hourly := CloseOrder.Schedule(consumer.Schedule{Name: "close-7", Every: time.Hour}, Order{ID: 7})
	saved, err := worker.Client().SaveSchedule(context.Background(), hourly)
	check(err)
	fmt.Println(saved.Process, saved.Type, string(saved.Payload))
	// Output: orders order.close {"id":7}
}

// Handlers see the values of Run's context.
func ExampleWorker_Run() {
	ctx, stop := context.WithCancel(context.WithValue(context.Background(), tenantKey{}, "acme"))
	defer stop()
	driver, err := embedded.New(redis.Options{})
	check(err)
	defer func() { check(driver.Close(context.Background())) }()
	worker := consumer.NewWorker(driver, "orders")
	CloseOrder.Handle(worker, func(ctx context.Context, _ Order) error {
		stop() // A shutdown lets the job finish.
		fmt.Println(ctx.Value(tenantKey{}), ctx.Err())
		return nil
	})
	_, err = CloseOrder.Publish(ctx, worker.Client(), Order{ID: 7})
	check(err)
	check(worker.Run(ctx))
	// Output: acme <nil>
}

func ExampleLoggerFrom() {
	ctx, stop := context.WithCancel(context.Background())
	defer stop()
	withoutTime := func(_ []string, attribute slog.Attr) slog.Attr {
		if attribute.Key == slog.TimeKey {
			return slog.Attr{}
		}
		return attribute
	}
	logger := slog.New(slog.NewJSONHandler(os.Stdout, &slog.HandlerOptions{Level: slog.LevelError, ReplaceAttr: withoutTime}))
	driver, err := embedded.New(redis.Options{})
	check(err)
	defer func() { check(driver.Close(context.Background())) }()
	worker := consumer.NewWorker(driver, "orders", consumer.WithLogger(logger))
	CloseOrder.Handle(worker, func(ctx context.Context, _ Order) error {
		consumer.LoggerFrom(ctx).Error("out of stock")
		stop()
		return nil
	})
	_, err = CloseOrder.Publish(ctx, worker.Client(), Order{ID: 7}, consumer.ID("close-7"))
	check(err)
	check(worker.Run(ctx))
	// Output: {"level":"ERROR","msg":"out of stock","process":"orders","jobId":"close-7","jobType":"order.close","attempt":1}
}
