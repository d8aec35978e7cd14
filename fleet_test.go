package consumer_test

import (
	"context"
	"errors"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/goconsumer/consumer"
	"github.com/goconsumer/consumer/core/drivertest"
	"github.com/goconsumer/consumer/internal/feature/fleet"
	"github.com/goconsumer/consumer/internal/testenv/behind"
)

func TestWorkerWithoutASharedStoreControlsItself(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		worker := consumer.NewWorker(drivertest.NewMemory(drivertest.Shape{}).Open(), "q", consumer.WithLogger(slog.New(slog.DiscardHandler)))
		release := make(chan struct{})
		consumer.Handle(worker, "slow", func(context.Context, struct{}) error { <-release; return nil })
		ctx, stop := context.WithCancel(t.Context())
		done, client := make(chan error), worker.Client()
		go func() { done <- worker.Run(ctx) }()
		synctest.Wait()
		expect := func(_ consumer.FleetOverride, err error) func(busy, slots, overrides int) fleet.Overview {
			return func(busy, slots, overrides int) fleet.Overview {
				t.Helper()
				time.Sleep(20 * time.Second)
				got, hostsErr := behind.Hosts(ctx, client)
				if err != nil || hostsErr != nil || got.Scope != "host" || len(got.Hosts) != 1 || len(got.Overrides) != overrides ||
					got.Hosts[0].Health != "ok" || got.Hosts[0].Busy != busy || got.Hosts[0].Slots != slots {
					t.Fatalf("got %+v, want %d of %d slots and %d overrides; errors: %v, %v", got, busy, slots, overrides, err, hostsErr)
				}
				return got
			}
		}

		expect(client.SetConcurrency(ctx, "q", 2))(0, 2, 1)
		paused, err := client.PauseAllHosts(ctx, "q")
		if paused.Scope != "host" || paused.Complied != 1 || paused.Hosts != 1 {
			t.Errorf("the pause is %+v", paused)
		}
		publishTimes(t, client, 30, "slow")
		expect(paused, err)(0, 2, 1)
		if jobs := expect(client.ResumeAllHosts(ctx, "q"))(2, 2, 1).Hosts[0].Longest; len(jobs) != 2 || jobs[0].Type != "slow" || jobs[0].RunningSeconds != 20 {
			t.Errorf("the longest-running jobs are %+v", jobs)
		}
		expect(client.ResetConcurrency(ctx, "q"))(16, 16, 0)
		if _, err := client.SetConcurrency(ctx, "q", 0); !errors.Is(err, consumer.ErrInvalid) {
			t.Errorf("a concurrency of 0: %v", err)
		}
		close(release)
		stop()
		if <-done != nil {
			t.Error("the worker failed")
		}
	})
}

func TestClientWithoutASharedStoreCannotReachHosts(t *testing.T) {
	client := consumer.NewClient(drivertest.NewMemory(drivertest.Shape{}).Open())
	defer client.Close()
	_, listErr := behind.Hosts(t.Context(), client)
	_, pauseErr := client.PauseAllHosts(t.Context(), "q")
	if !errors.Is(listErr, errors.ErrUnsupported) || !errors.Is(pauseErr, errors.ErrUnsupported) {
		t.Errorf("got %v and %v", listErr, pauseErr)
	}
}
