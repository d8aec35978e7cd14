package main

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/goconsumer/consumer"
)

// schedulesFamily measures run-time schedules on one Redis that is broker and state store.
func schedulesFamily() family {
	const (
		few, many    = "100 schedules", "10,000 schedules"
		quiet, burst = "idle 30 s", "all due in one second"
	)
	return family{
		name: "schedules", start: startRedis, probe: probeRedis, limit: few,
		contenders: []contender{scheduledWorker(few, 100), scheduledWorker(many, 10_000)},
		rows: []row{
			{trial{Row: quiet, Kind: "idle", Concurrency: 64, Over: 30 * time.Second, Most: 3}, []string{few, many}},
			{trial{Row: burst, Kind: "ticks", Jobs: 10_000, Concurrency: 64, Most: 3}, []string{few}},
		},
		summary: []headline{
			{label: "Redis commands of an idle worker in 30 s", row: quiet, value: "commands"},
			{label: "10,000 more that are due together: last job starts after, ms", row: burst, value: "max_ms"},
		},
	}
}

// scheduledWorker is a worker whose store has n schedules that are not due for years.
func scheduledWorker(name string, n int) contender {
	c := contender{name: name, about: fmt.Sprintf("consumer.Worker with %d run-time schedules that are not due", n), held: heldInLists}
	c.consume = func(ctx context.Context, addr string, w worker) (func() error, error) {
		if err := createSchedules(ctx, addr, n, consumer.Schedule{Name: "idle", Every: 100 * 365 * 24 * time.Hour}); err != nil {
			return nil, err
		}
		return featureSet{}.contender(name, "").consume(ctx, addr, w)
	}
	return c
}

// createSchedules stores n numbered copies of a schedule.
func createSchedules(ctx context.Context, addr string, n int, entry consumer.Schedule) error {
	driver, err := redisDriver(addr)
	if err != nil {
		return err
	}
	client, prefix := consumer.NewClient(driver, consumer.WithLogger(slog.New(slog.DiscardHandler))), entry.Name
	for i := 0; i < n && err == nil; i++ {
		entry.Name = fmt.Sprint(prefix, i)
		entry.Process = queue
		entry.Type = jobType
		entry.Payload = newOrder(i)
		_, err = client.CreateSchedule(ctx, entry)
	}
	client.Close()
	return errors.Join(err, driver.Close(ctx))
}

// ticks makes t.Jobs schedules due in the same second, and measures how late their handlers start.
func ticks(ctx context.Context, env environment, t trial, c contender) (values, error) {
	due := time.Now().UTC().Add(3*time.Second + time.Duration(t.Jobs)*2*time.Millisecond).Truncate(time.Second)
	late := newDurations(t.Jobs)
	stop, err := c.start(ctx, env.addr, t, func(context.Context, orderPaid) error {
		late.add(time.Since(due))
		return nil
	})
	if err != nil {
		return nil, err
	}
	err = createSchedules(ctx, env.addr, t.Jobs, consumer.Schedule{Name: "due", Cron: due.Format("5 4 15 2 1 *")})
	if err == nil && time.Now().After(due) {
		err = errors.New("the schedules were due before all were created")
	}
	if err == nil {
		err = await(ctx, late.done, late.count, t)
	}
	if err != nil {
		return nil, errors.Join(err, stop())
	}
	return late.values(), stop()
}
