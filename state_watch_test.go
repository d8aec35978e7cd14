package consumer_test

import (
	"context"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/goconsumer/consumer"
	"github.com/goconsumer/consumer/internal/testenv/testredis"
	"github.com/goconsumer/consumer/transport/redis"
)

func TestIdleHostFollowsTheStateStoreWithoutPolling(t *testing.T) {
	t.Parallel()
	server := testredis.Start(t)
	open := func() *redis.Driver {
		driver, err := redis.Open(server.URL(), redis.Options{})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = driver.Close(context.Background()) })
		return driver
	}
	quiet := consumer.WithLogger(slog.New(slog.DiscardHandler))
	worker := consumer.NewWorker(open(), "q", quiet)
	ticks := make(chan struct{}, 1000)
	consumer.Handle(worker, "tick", func(context.Context, any) error {
		ticks <- struct{}{}
		return nil
	})
	ctx, stop := context.WithTimeout(t.Context(), time.Minute)
	done := make(chan error)
	go func() { done <- worker.Run(ctx) }()
	defer func() {
		stop()
		<-done
	}()

	// The poll of the overrides sends HGET, and that of the schedules sends GET. Heartbeats and
	// backlog samples send them too, but leave longer gaps.
	raw := server.Client()
	for polled := true; polled; {
		raw.ConfigResetStat(ctx)
		<-time.After(1500 * time.Millisecond)
		stats, err := raw.Info(ctx, "commandstats").Result()
		if err != nil {
			t.Fatalf("the host keeps polling: %v", err)
		}
		isUp := strings.Contains(stats, "cmdstat_time:")
		polled = !isUp || strings.Contains(stats, "cmdstat_hget:") || strings.Contains(stats, "cmdstat_get:")
	}

	client := consumer.NewClient(open(), quiet)
	defer client.Close()
	if _, err := client.CreateSchedule(ctx, consumer.Schedule{Name: "s", Every: time.Second, Process: "q", Type: "tick"}); err != nil {
		t.Fatal(err)
	}
	select {
	case <-ticks:
	case <-ctx.Done():
		t.Fatal("the new schedule has not run")
	}
	for paused := (consumer.FleetOverride{}); paused.Complied == 0; {
		var err error
		paused, err = client.PauseAllHosts(ctx, "q")
		if err != nil {
			t.Fatal(err)
		}
	}
}
