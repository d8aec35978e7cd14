package main

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"os"

	"github.com/goconsumer/consumer"
	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/feature/tracking/track"
	"github.com/goconsumer/consumer/tracking"
	"github.com/goconsumer/consumer/transport/amqp"
	"github.com/goconsumer/consumer/transport/kafka"
	"github.com/goconsumer/consumer/transport/redis"
)

// Rows of the families that measure the README's sample.
const (
	sampleDrain, sampleWide      = "drain", "drain c2000"
	samplePublish, sampleCallers = "enqueue 1", "enqueue 32 callers"
)

// sampleSlots is the default concurrency, which the sample keeps.
const sampleSlots = 16

// storeVariable gives a trial the address of the Redis that has the stores of RabbitMQ and Kafka.
const storeVariable = "BENCH_STORE"

// readmeFamilies put the README's worker and client beside one peer on each broker.
func readmeFamilies() []family {
	openRabbit := func(addr string) (core.Driver, error) { return amqp.Open(urlOf(addr), amqp.Options{}) }
	openKafka := func(addr string) (core.Driver, error) {
		return kafka.Open("kafka://"+urlOf(addr), kafka.Options{Group: group})
	}

	onRedis := readmeFamily(redisFamily(), asynqQueue(), redisDriver, heldInLists, trial{Kind: "drain", Jobs: 50_000}, 5000)
	onRedis.awaitRecords(heldOrNotRecorded)

	onPostgres := readmeFamily(postgresFamily(), riverQueue(), postgresDriver, heldInTable, trial{Kind: "table", Jobs: 30_000}, 2000)
	onPostgres.awaitRecords(heldOrNotRecordedInTable)
	wide := trial{Row: sampleWide, Kind: "table", Jobs: 50_000, Concurrency: 2000}
	callers := trial{Row: sampleCallers, Kind: "enqueue", Jobs: 6400, Batch: 1, Callers: 32}
	everyone := onPostgres.rows[0].contenders
	onPostgres.rows = append(onPostgres.rows, row{callers, everyone}, row{wide, everyone})
	onPostgres.summary = append(onPostgres.summary,
		headline{label: "the same by 32 callers, jobs/s", row: sampleCallers, value: "jobs_per_s"},
		headline{label: "no-op jobs, 2,000 slots, jobs/s", row: sampleWide, value: "jobs_per_s"},
		headline{label: "peak memory with 2,000 slots, MiB", row: sampleWide, value: "peak_rss_mib"})

	onRabbit := readmeFamily(rabbitFamily(), watermillRabbit(), openRabbit, heldInQueue, trial{Kind: "drain", Queue: quorum, Jobs: 30_000}, 1000)
	onRabbit.addRedisStore()

	onKafka := readmeFamily(kafkaFamily(), watermillKafka(), openKafka, heldInTopic, trial{Kind: "drain", Partitions: 8, Jobs: 100_000}, 2000)
	onKafka.addRedisStore()

	return []family{onRedis, onPostgres, onRabbit, onKafka}
}

type countHeld = func(context.Context, probe) (int64, error)

// readmeFamily takes the server of base. The tracked worker is its last contender.
func readmeFamily(base family, peer contender, open openDriver, held countHeld, drain trial, publishes int) family {
	drain.Row = sampleDrain
	drain.Concurrency = sampleSlots
	publish := trial{Row: samplePublish, Kind: "enqueue", Queue: drain.Queue, Partitions: drain.Partitions, Jobs: publishes, Batch: 1}
	names := []string{peer.name, plainWorker, trackedWorker}
	return family{
		name:        "readme-" + base.name,
		start:       base.start,
		probe:       base.probe,
		waitingOnly: base.waitingOnly,
		limit:       peer.name,
		contenders: []contender{
			peer,
			readmeSample{open: open}.contender(plainWorker, "the README's sample with consumer.WithoutStores", held),
			readmeSample{open: open, tracked: true}.contender(trackedWorker, "the README's sample; timed until every record is complete", held),
		},
		rows: []row{{drain, names}, {publish, names}},
		summary: []headline{
			{label: "no-op jobs, jobs/s", row: sampleDrain, value: "jobs_per_s"},
			{label: "published one at a time, jobs/s", row: samplePublish, value: "jobs_per_s"},
		},
	}
}

// awaitRecords makes a drain of the tracked worker last until unrecorded counts nothing too.
func (f *family) awaitRecords(unrecorded countHeld) {
	tracked := &f.contenders[len(f.contenders)-1]
	atBroker := tracked.held
	tracked.published = atBroker
	tracked.held = func(ctx context.Context, p probe) (int64, error) {
		held, err := atBroker(ctx, p)
		if err != nil || held > 0 {
			return held, err
		}
		return unrecorded(ctx, p)
	}
}

// addRedisStore starts a Redis beside the family's broker, for the stores of the tracked worker.
func (f *family) addRedisStore() {
	startBroker := f.start
	f.start = func(ctx context.Context) (broker, error) {
		store, err := startRedis(ctx)
		if err != nil {
			return nil, err
		}
		server, err := startBroker(ctx)
		if err != nil {
			return nil, errors.Join(err, store.stop())
		}
		return brokerWithStore{broker: server, store: store}, nil
	}
	f.awaitRecords(unrecordedInStore)
}

// unrecordedInStore counts the records in that Redis that are not complete.
func unrecordedInStore(ctx context.Context, _ probe) (int64, error) {
	rdb := dial(os.Getenv(storeVariable))
	defer rdb.Close()
	tracker := track.New(redis.NewTrackingStore(rdb, ""), tracking.Options{}, nil)
	counts, err := tracker.Queries.Counts(ctx, "", "")
	var unfinished int64
	for state, count := range counts {
		if state != tracking.StateComplete {
			unfinished += count
		}
	}
	return unfinished, errors.Join(err, tracker.Drain(ctx))
}

type brokerWithStore struct {
	broker
	store broker
}

func (b brokerWithStore) prepare(ctx context.Context, t trial) (string, error) {
	store, err := b.store.prepare(ctx, t)
	if err != nil {
		return "", err
	}
	err = os.Setenv(storeVariable, store)
	if err != nil {
		return "", err
	}
	return b.broker.prepare(ctx, t)
}

func (b brokerWithStore) stop() error { return errors.Join(b.broker.stop(), b.store.stop()) }

// readmeSample builds workers and clients as the README does.
type readmeSample struct {
	open    openDriver
	tracked bool
}

// connect returns a driver, the options for it, and a function that closes what it has opened.
func (s readmeSample) connect(addr string) (core.Driver, []consumer.Option, func() error, error) {
	driver, err := s.open(addr)
	if err != nil {
		return nil, nil, nil, err
	}
	closeDriver := func() error { return driver.Close(context.Background()) }
	options := []consumer.Option{consumer.WithLogger(slog.New(slog.NewJSONHandler(io.Discard, nil)))}
	if !s.tracked {
		return driver, append(options, consumer.WithoutStores()), closeDriver, nil
	}
	if os.Getenv(storeVariable) == "" {
		return driver, options, closeDriver, nil
	}
	store, err := redisDriver(os.Getenv(storeVariable))
	if err != nil {
		return nil, nil, nil, errors.Join(err, closeDriver())
	}
	closeBoth := func() error { return errors.Join(closeDriver(), store.Close(context.Background())) }
	return driver, append(options, consumer.WithState(store, "")), closeBoth, nil
}

func (s readmeSample) contender(name, about string, held countHeld) contender {
	return contender{name: name, about: about, consume: s.consume, publisher: s.publisher, feeder: s.feeder, held: held}
}

func (s readmeSample) consume(ctx context.Context, addr string, w worker) (func() error, error) {
	driver, options, free, err := s.connect(addr)
	if err != nil {
		return nil, err
	}
	options = append(options, consumer.WithQueue(queueOf(addr), consumer.QueueConfig{Concurrency: w.concurrency}))
	host := consumer.NewWorker(driver, queueOf(addr), options...)
	consumer.Handle(host, jobType, w.handle)
	return background(ctx, host.Run, free), nil
}

// publisher leaves its client open until the trial's OS process ends.
func (s readmeSample) publisher(ctx context.Context, addr string) (publish, error) {
	driver, options, _, err := s.connect(addr)
	if err != nil {
		return nil, err
	}
	client := consumer.NewClient(driver, options...)
	return func(batch []orderPaid) error { return publishOrdersTo(ctx, client, queueOf(addr), batch) }, nil
}

// feeder uses one client per batch, so that nothing of it still runs during the trial.
func (s readmeSample) feeder(ctx context.Context, addr string) (publish, error) {
	return func(batch []orderPaid) error {
		driver, options, free, err := s.connect(addr)
		if err != nil {
			return err
		}
		client := consumer.NewClient(driver, options...)
		err = publishOrdersTo(ctx, client, queueOf(addr), batch)
		client.Close()
		return errors.Join(err, free())
	}, nil
}
