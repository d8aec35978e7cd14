package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"strconv"
	"time"

	goredis "github.com/redis/go-redis/v9"

	"github.com/goconsumer/consumer"
	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/tracking"
	"github.com/goconsumer/consumer/transport/redis"
)

// featureSet is a consumer.Worker with some features on. Its stores are on the broker's Redis.
type featureSet struct {
	tracked              bool
	notifying, hooked    bool
	stateless, debounced bool
	steps                bool // each batch of jobs is a workflow
	queue                consumer.QueueConfig
}

// open returns the broker's driver, the options, and a function that frees them.
func (f featureSet) open(addr string, w worker) (core.Driver, []consumer.Option, func() error, error) {
	broker, brokerErr := redisDriver(addr)
	store, err := redis.NewFromOptions(&goredis.UniversalOptions{Addrs: []string{addr}, Dialer: storeDialer(w)}, redis.Options{})
	err = errors.Join(brokerErr, err)
	if err != nil {
		return nil, nil, nil, err
	}
	f.queue.Concurrency = w.concurrency
	options := []consumer.Option{
		consumer.WithLogger(slog.New(slog.NewJSONHandler(io.Discard, nil))), consumer.WithQueue(queue, f.queue), consumer.WithoutStores(),
	}
	if !f.stateless {
		options = append(options, consumer.WithState(store, ""))
	}
	if f.notifying {
		// A healthy worker posts nothing, so no server listens there.
		options = append(options, consumer.WithNotify("http://127.0.0.1:1/"))
	}
	rdb := store.NewClient()
	if f.tracked {
		options = append(options, consumer.WithTracking(redis.NewTrackingStore(rdb, ""), tracking.Options{}))
	}
	return broker, options, func() error {
		return errors.Join(rdb.Close(), store.Close(context.Background()), broker.Close(context.Background()))
	}, nil
}

func (f featureSet) contender(name, about string) contender {
	c := contender{name: name, about: about, held: heldInLists}
	c.consume = func(ctx context.Context, addr string, w worker) (func() error, error) {
		driver, options, free, err := f.open(addr, w)
		if err != nil {
			return nil, err
		}
		host := consumer.NewWorker(driver, queue, options...)
		consumer.Handle(host, jobType, w.handle)
		if f.hooked {
			host.OnFinalFailure(func(context.Context, consumer.FinalFailure) {})
		}
		return background(ctx, host.Run, free), nil
	}
	c.publisher = func(ctx context.Context, addr string) (publish, error) {
		driver, options, _, err := f.open(addr, worker{}) // freed with the trial's OS process
		if err != nil {
			return nil, err
		}
		client := consumer.NewClient(driver, options...)
		if f.hooked {
			client.Use(func(next consumer.PublishFunc) consumer.PublishFunc { return next })
		}
		return func(batch []orderPaid) error { return f.publish(ctx, client, batch) }, nil
	}
	enable := noFeature
	if f.tracked {
		enable = withTracking
	}
	c.feeder = workerWith(name, about, enable).feeder
	if f.debounced {
		c.feeder = f.feeder
		c.held = heldOrDelayed
	}
	if f.steps {
		c.feeder = f.feeder
	}
	if f.queue.FairBy != "" || f.queue.OrderBy != "" {
		c.feeder = f.feeder
		c.held = heldOrFiled
	}
	if f.queue.Mapping != nil {
		c.feeder = publishEvents
		c.held = heldInSharedList
	}
	return c
}

// feeder uses one client per batch, so that nothing of it still runs during the trial.
func (f featureSet) feeder(ctx context.Context, addr string) (publish, error) {
	return func(batch []orderPaid) error {
		driver, options, free, err := f.open(addr, worker{})
		if err != nil {
			return err
		}
		client := consumer.NewClient(driver, options...)
		err = f.publish(ctx, client, batch)
		client.Close()
		return errors.Join(err, free())
	}, nil
}

// publish gives each debounced job its own key, so that all of them run.
func (f featureSet) publish(ctx context.Context, client *consumer.Client, batch []orderPaid) error {
	if f.steps {
		return submitOrders(ctx, client, batch)
	}
	if !f.debounced {
		return publishOrders(ctx, client, batch)
	}
	requests := make([]consumer.Request, len(batch))
	for i, payload := range batch {
		requests[i] = consumer.Request{Type: jobType, Payload: payload, Options: []consumer.PublishOption{
			consumer.Meta("tenantId", "t1"), consumer.Debounce(fmt.Sprint("order:", payload.OrderID), time.Millisecond),
		}}
	}
	_, err := client.PublishBatch(ctx, queue, requests)
	return err
}

func heldOrDelayed(ctx context.Context, p probe) (int64, error) {
	held, heldErr := heldInLists(ctx, p)
	delayed, err := p.(*redisProbe).rdb.ZCard(ctx, delayKey).Result()
	return held + delayed, errors.Join(heldErr, err)
}

// publishOrders gives a job the meta of encodeJob. A negative order belongs to another tenant.
func publishOrders(ctx context.Context, client *consumer.Client, batch []orderPaid) error {
	return publishOrdersTo(ctx, client, queue, batch)
}

func publishOrdersTo(ctx context.Context, client *consumer.Client, queue string, batch []orderPaid) error {
	requests := make([]consumer.Request, len(batch))
	for i, payload := range batch {
		tenant := "t1"
		if payload.OrderID < 0 {
			tenant = "t2"
		}
		requests[i] = consumer.Request{Type: jobType, Payload: payload, Options: []consumer.PublishOption{
			consumer.Meta("tenantId", tenant), consumer.Meta("correlationKey", fmt.Sprintf("order:%d:paid", payload.OrderID)),
		}}
	}
	_, err := client.PublishBatch(ctx, queue, requests)
	return err
}

// submitOrders submits the jobs of publishOrders as one workflow of independent steps.
func submitOrders(ctx context.Context, client *consumer.Client, batch []orderPaid) error {
	steps := make([]consumer.Steps, len(batch))
	for i, payload := range batch {
		steps[i] = consumer.Step(strconv.Itoa(i), queue, jobType, payload,
			consumer.Meta("tenantId", "t1"), consumer.Meta("correlationKey", fmt.Sprintf("order:%d:paid", payload.OrderID)))
	}
	_, err := client.SubmitWorkflow(ctx, consumer.Workflow{Steps: consumer.Batch(steps...)})
	return err
}

// slowConn adds a latency to each round trip, after the server's own time.
type slowConn struct {
	net.Conn
	latency time.Duration
	asked   bool
}

func (c *slowConn) Write(p []byte) (int, error) {
	c.asked = true
	return c.Conn.Write(p)
}

func (c *slowConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	if c.asked {
		c.asked = false
		time.Sleep(c.latency)
	}
	return n, err
}

func dialWithLatency(latency time.Duration) func(context.Context, string, string) (net.Conn, error) {
	if latency == 0 {
		return nil
	}
	return func(ctx context.Context, network, addr string) (net.Conn, error) {
		conn, err := new(net.Dialer).DialContext(ctx, network, addr)
		return &slowConn{Conn: conn, latency: latency}, err
	}
}

// drainAndWeigh is drain that also measures the data that the features leave in Redis.
func drainAndWeigh(ctx context.Context, env environment, t trial, c contender) (values, error) {
	v, err := drain(ctx, env, t, c)
	if err != nil {
		return nil, err
	}
	if n, err := heldOrNotRecorded(ctx, env.probe); n != 0 || err != nil {
		return nil, errors.Join(err, fmt.Errorf("%d records are not complete", n))
	}
	rdb := env.probe.(*redisProbe).rdb
	used := func() (float64, error) {
		return strconv.ParseFloat(rdb.InfoMap(ctx, "memory").Item("Memory", "used_memory"), 64)
	}
	with, withErr := used()
	flushErr := rdb.Do(ctx, "FLUSHALL", "SYNC").Err()
	without, err := used()
	if perJob := (with - without) / float64(t.Jobs); perJob >= 10 {
		// A smaller difference comes from connection buffers.
		v["store_bytes_per_job"] = perJob
	}
	return v, errors.Join(withErr, flushErr, err)
}

// behindBacklog measures how long another tenant's job waits behind the loaded ones.
func behindBacklog(ctx context.Context, env environment, t trial, c contender) (values, error) {
	put, err := c.feeder(ctx, env.addr)
	if err == nil {
		err = put([]orderPaid{{OrderID: -1}})
	}
	if err != nil {
		return nil, err
	}
	started, begin := make(chan time.Time, 1), time.Now()
	stop, err := c.start(ctx, env.addr, t, func(_ context.Context, p orderPaid) error {
		if p.OrderID < 0 {
			started <- time.Now()
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	select {
	case at := <-started:
		return values{"wait_ms": at.Sub(begin).Seconds() * 1000, "peak_rss_mib": peakRSS()}, stop()
	case <-ctx.Done():
		return nil, errors.Join(ctx.Err(), stop())
	}
}
