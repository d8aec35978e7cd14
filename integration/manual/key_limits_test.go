package manual_test

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"sync/atomic"
	"testing"
	"time"

	"github.com/goconsumer/consumer"
	"github.com/goconsumer/consumer/cmd/consumer/cli"
	"github.com/goconsumer/consumer/integration/internal/e2e"
	"github.com/goconsumer/consumer/internal/testenv"
)

// tenantService is a worker with limits for each tenant, and a client that knows only the driver.
type tenantService struct {
	*consumer.Client
	acme, other atomic.Int64 // the jobs that have run
}

func startTenantService(t *testing.T, o operator, limits consumer.QueueConfig, release <-chan struct{}) *tenantService {
	s := &tenantService{Client: consumer.NewClient(openDriver(t, o.url), quiet)}
	t.Cleanup(s.Close)
	worker := consumer.NewWorker(openDriver(t, o.url), "hooks", quiet, consumer.WithQueue("hooks", limits))
	consumer.Handle(worker, "hook", func(ctx context.Context, job struct{ Tenant string }) error {
		map[string]*atomic.Int64{"acme": &s.acme, "other": &s.other}[job.Tenant].Add(1)
		select {
		case <-release:
		case <-ctx.Done():
		}
		return nil
	})
	err := s.SetKeyLimit(t.Context(), "hooks", "acme", consumer.KeyLimit{Rate: 1})
	if !errors.Is(err, errors.ErrUnsupported) {
		t.Errorf("before the worker's start, got %v", err)
	}
	startWorker(t, worker)
	o.await("limits", "hooks")
	return s
}

func (s *tenantService) publish(t *testing.T, tenant string, n int, options ...consumer.PublishOption) {
	for range n {
		_, err := s.Publish(t.Context(), "hooks", "hook", map[string]string{"Tenant": tenant}, append(options, consumer.Meta("tenantId", tenant))...)
		testenv.Must(t, err)
	}
}

func TestARaisedRateRecallsOnlyTheKeysPostponedJobs(t *testing.T) {
	t.Parallel()
	eachStore(t, func(t *testing.T, o operator) {
		released := make(chan struct{})
		close(released)
		s := startTenantService(t, o, consumer.QueueConfig{RateLimit: consumer.RateLimit{Limit: 1, Per: time.Hour, By: "meta.tenantId"}}, released)
		s.publish(t, "acme", 1, consumer.Delay(time.Hour))
		s.publish(t, "acme", 40)
		s.publish(t, "other", 3)
		o.await("limits --key=acme -o json", `"postponed": 39`)

		testenv.Must(t, s.SetKeyLimit(t.Context(), "hooks", "acme", consumer.KeyLimit{Rate: 100, Per: time.Second}))
		e2e.Eventually(t, patience, "the postponed jobs have run", func() bool { return s.acme.Load() >= 40 })
		o.await("stats -o json", `"delayed": 1`)
		if s.acme.Load() != 40 || s.other.Load() != 1 {
			t.Errorf("%d and %d jobs have run, want 40 and 1", s.acme.Load(), s.other.Load())
		}

		o.await("limits --key=acme -o json", `"postponed": 0`)
		o.await("limits --key=other -o json", `"postponed": 2`)
		o.expect("limits", 0, "acme", "100/1s", "own", "other", "1/1h")
		o.expect("limits set --process=hooks --key=acme --concurrency=3", cli.ExitFailed, "no concurrency limit for each key")
		o.expect("limits set --process=hooks --key=acme --rate=0", cli.ExitUsage, "at least 1")
		o.expect("limits set --process=hooks --key=42 --rate=6", 0, "6/1h")
		o.expect("limits reset --process=hooks --key=acme", 0, "1/1h", "default")
		all, err := s.KeyLimits(t.Context(), "hooks")
		if want := (map[string]consumer.KeyLimit{"42": {Rate: 6, Per: time.Hour}}); err != nil || !maps.Equal(all, want) {
			t.Errorf("got %v and %v, want %v", all, err, want)
		}
	})
}

func TestTenThousandTenantsHaveTheirOwnConcurrency(t *testing.T) {
	testenv.Full(t)
	t.Parallel()
	eachStore(t, func(t *testing.T, o operator) {
		release := make(chan struct{})
		defer close(release)
		limits := consumer.QueueConfig{Concurrency: 50, ConcurrencyLimit: consumer.ConcurrencyLimit{Limit: 1, By: "meta.tenantId"}}
		s := startTenantService(t, o, limits, release)
		for tenant := range 10_000 {
			testenv.Must(t, s.SetKeyLimit(t.Context(), "hooks", fmt.Sprint(tenant), consumer.KeyLimit{Concurrency: 5}))
		}
		s.publish(t, "acme", 40)
		o.expect("limits set --process=hooks --key=acme --concurrency=30", 0, "30", "own")
		e2e.Eventually(t, patience, "30 jobs run", func() bool {
			keys, err := s.BusiestKeys(t.Context(), "hooks")
			return err == nil && len(keys) == 1 && keys[0].Running == 30
		})
		o.expect("limits", 0, "9900 more keys")
	})
}

func TestARaisedRateReachesTheJobsThatAFairQueueKeeps(t *testing.T) {
	testenv.Full(t)
	t.Parallel()
	eachStore(t, func(t *testing.T, o operator) {
		released := make(chan struct{})
		close(released)
		limits := consumer.QueueConfig{FairBy: "meta.tenantId", RateLimit: consumer.RateLimit{Limit: 1, Per: time.Hour, By: "meta.tenantId"}}
		s := startTenantService(t, o, limits, released)
		s.publish(t, "acme", 100)
		o.await("limits", "acme")
		testenv.Must(t, s.SetKeyLimit(t.Context(), "hooks", "acme", consumer.KeyLimit{Rate: 100, Per: time.Second}))
		e2e.Eventually(t, patience, "all jobs have run", func() bool { return s.acme.Load() == 100 })
	})
}
