package manage_test

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/core/drivertest"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/ops/manage"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/sim"
	"github.com/goconsumer/consumer/internal/testenv/sim/wired"
	"github.com/goconsumer/consumer/internal/wiring"
)

// site has the tracked process p on the virtual clock. The first run of a job fails as the job's type says.
type site struct {
	*wired.World
	broker  *drivertest.Memory
	letters *slowLetters
	client  *wiring.Service
	jobs    *manage.Jobs
	runs    atomic.Int64
}

// slowLetters takes a time to store dead letters.
type slowLetters struct {
	sim.DeadLetters
	delay time.Duration
}

func (l *slowLetters) Store(ctx context.Context, records []*core.DeadRecord) []error {
	time.Sleep(l.delay)
	return l.DeadLetters.Store(ctx, records)
}

func onSite(t *testing.T, test func(*testing.T, *site)) {
	wired.Run(t, func(t *testing.T, w *wired.World) {
		sim.SkipToPresent()
		s := &site{World: w, broker: w.AddBroker("broker", drivertest.Republishing()), letters: &slowLetters{}}
		keepLetters := func(*sim.Service) (host.Attachment, error) {
			return host.Attachment{DeadLetters: func(*config.Process) (host.DeadLetterStore, error) { return s.letters, nil }}, nil
		}
		w.Features = append(wired.Named("reconcile", "tracking"), keepLetters)
		w.Config = "tracking: {store: memory}\ntransports: {broker: {url: 'memory://broker'}}\n" +
			"processes:\n  p: {transport: broker, queue: q, retry: {type: fixed, base_delay: 1m}}\n"
		s.client = w.OpenForTest(sim.Program{Role: host.RoleClient})
		jobs, err := manage.JobsOf(s.client.ForManage())
		testenv.Must(t, err)
		s.jobs = jobs
		test(t, s)
	})
}

func (s *site) startHost() {
	registry := core.NewRegistry()
	testenv.Must(s.T, registry.Handle("*", func(_ context.Context, job *core.Job) error {
		switch {
		case s.runs.Add(1) > 1:
			return nil
		case job.Type == "dies":
			return core.Fail(errors.New("no"))
		}
		return errors.New("not now")
	}))
	s.Start(sim.Program{Registry: registry})
}

func (s *site) publish(id, jobType string, delay time.Duration) {
	job, err := core.NewJob(jobType, nil)
	testenv.Must(s.T, err)
	job.ID = id
	testenv.Must(s.T, errors.Join(s.client.Publishers.Publish(s.T.Context(), "p", []core.Outgoing{{Job: job, Delay: delay}})...))
}
