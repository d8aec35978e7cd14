package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"slices"
	"strconv"
	"time"

	"go.opentelemetry.io/otel/exporters/otlp/otlptrace/otlptracehttp"
	sdk "go.opentelemetry.io/otel/sdk/trace"

	"github.com/goconsumer/consumer"
	"github.com/goconsumer/consumer/internal/feature/tracking/track"
	"github.com/goconsumer/consumer/tracking"
	"github.com/goconsumer/consumer/transport/redis"
)

// feature returns the option that turns a feature on, and a function that frees it.
type feature func(addr string) (consumer.Option, func() error)

func trackingContenders() []contender {
	plain := workerWith(plainWorker, "consumer.Worker with metrics and logs, fed by consumer.Client", noFeature)
	tracked := workerWith(trackedWorker, "the same with tracking on the broker's Redis; timed until every record is complete", withTracking)
	tracked.held = heldOrNotRecorded
	traced := workerWith(tracedWorker, "the same with a traceparent in every job and 1% exported over OTLP/HTTP", withTracing)
	untraced := workerWith(untracedWorker, "the jobs of a traced publisher on a worker without tracing", noFeature)
	untraced.feeder = traced.feeder
	managed := oursFull()
	managed.feeder = plain.feeder
	return []contender{plain, managed, tracked, untraced, traced, asynqWithRetention()}
}

func noFeature(string) (consumer.Option, func() error) {
	return consumer.Consume(), func() error { return nil }
}

func withTracking(addr string) (consumer.Option, func() error) {
	rdb := dial(addr)
	return consumer.WithTracking(redis.NewTrackingStore(rdb, ""), tracking.Options{}), rdb.Close
}

func withTracing(string) (consumer.Option, func() error) {
	collector := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { _, _ = io.Copy(io.Discard, r.Body) }))
	exporter, err := otlptracehttp.New(context.Background(), otlptracehttp.WithEndpointURL(collector.URL))
	provider := sdk.NewTracerProvider(sdk.WithBatcher(exporter), sdk.WithSampler(sdk.ParentBased(sdk.TraceIDRatioBased(0.01))))
	return consumer.WithTracing(provider), func() error {
		defer collector.Close()
		return errors.Join(err, provider.Shutdown(context.Background()))
	}
}

func workerWith(name, about string, enable feature) contender {
	c := contender{name: name, about: about, held: heldInLists}
	c.consume = func(ctx context.Context, addr string, w worker) (func() error, error) {
		driver, err := redisDriver(addr)
		if err != nil {
			return nil, err
		}
		option, free := enable(addr)
		host := consumer.NewWorker(driver, queue, option, consumer.WithoutStores(), consumer.WithLogger(slog.New(slog.NewJSONHandler(io.Discard, nil))),
			consumer.WithQueue(queue, consumer.QueueConfig{Concurrency: w.concurrency}))
		consumer.Handle(host, jobType, w.handle)
		return background(ctx, host.Run, func() error { return errors.Join(free(), driver.Close(ctx)) }), nil
	}
	c.feeder = func(ctx context.Context, addr string) (publish, error) {
		return func(batch []orderPaid) error { return feedWith(ctx, addr, enable, batch) }, nil
	}
	return c
}

// feedWith uses one client per batch, so that nothing of it still runs during the trial.
func feedWith(ctx context.Context, addr string, enable feature, batch []orderPaid) error {
	driver, err := redisDriver(addr)
	if err != nil {
		return err
	}
	option, free := enable(addr)
	client := consumer.NewClient(driver, option, consumer.WithoutStores())
	err = publishOrders(ctx, client, batch)
	client.Close()
	return errors.Join(err, free(), driver.Close(ctx))
}

// heldOrNotRecorded counts records that are not complete. A dropped update keeps the trial from ending.
func heldOrNotRecorded(ctx context.Context, p probe) (int64, error) {
	tx := p.(*redisProbe).rdb.TxPipeline()
	all, complete := tx.HLen(ctx, "{tracking}:jobs"), tx.ZCard(ctx, "{tracking}:index:complete:"+queue+":")
	_, err := tx.Exec(ctx)
	return all.Val() - complete.Val(), err
}

// page drains the queue, then takes the median time of pages spread over all records.
func page(ctx context.Context, env environment, t trial, c contender) (values, error) {
	v, err := drain(ctx, env, t, c)
	if err != nil {
		return nil, err
	}
	rdb := env.probe.(*redisProbe).rdb
	tracker := track.New(redis.NewTrackingStore(rdb, ""), tracking.Options{}, nil)
	defer func() { _ = tracker.Drain(ctx) }() // it has nothing to write
	const size = 50
	millis := make([]float64, 500)
	for i := range millis {
		begin := time.Now()
		found, err := tracker.Queries.List(ctx, tracking.Query{Limit: size, Cursor: strconv.Itoa(size + 1 + i*t.Jobs/len(millis))})
		if err != nil || len(found.Jobs) != size {
			return nil, errors.Join(err, fmt.Errorf("a page has %d jobs", len(found.Jobs)))
		}
		millis[i] = time.Since(begin).Seconds() * 1000
	}
	slices.Sort(millis)
	v["page_ms"] = millis[len(millis)/2]
	return v, nil
}
