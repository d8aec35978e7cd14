package status_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/core/drivertest"
	"github.com/goconsumer/consumer/internal/ops/status"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/sim"
	"github.com/goconsumer/consumer/internal/testenv/sim/wired"
	"github.com/goconsumer/consumer/internal/wiring"
)

const twoProcesses = `
transports: {main: {url: "memory://main"}}
processes:
  mail: {transport: main, queue: mail, concurrency: 1, handler_timeout: 0s, shutdown_timeout: 1s}
  report: {transport: main, queue: report}
`

const withState = "state: {store: memory}\n"

// site is a world with an operator, whose connection to the broker has switches for faults.
type site struct {
	*wired.World
	t        *testing.T
	broker   *faultyDriver
	operator *wiring.Service
	sampler  status.Sampler
	dying    atomic.Bool // jobs of the type "flaky" die
}

// faultyDriver changes what a broker reports. Only the test's goroutine sets its fields, between checks.
type faultyDriver struct {
	sim.Driver
	inspect func(ctx context.Context, b core.Binding, stats *core.QueueStats) error
	full    string
	fullErr error
}

func (d *faultyDriver) Inspect(ctx context.Context, b core.Binding) (core.QueueStats, error) {
	stats, err := d.Driver.Inspect(ctx, b)
	if err == nil && d.inspect != nil {
		err = d.inspect(ctx, b, &stats)
	}
	if err != nil {
		return core.QueueStats{}, err
	}
	return stats, nil
}

func (d *faultyDriver) Full(context.Context, []core.Binding) (string, error) {
	return d.full, d.fullErr
}

func onSite(t *testing.T, config string, test func(*testing.T, *site)) {
	t.Parallel()
	wired.Run(t, func(t *testing.T, w *wired.World) {
		sim.SkipToPresent()
		w.Config, w.Features = config, []sim.Feature{wired.All}
		s := &site{World: w, t: t, broker: &faultyDriver{Driver: sim.Connect(w.AddBroker("main", drivertest.Shape{}))}}
		s.operator = w.OpenForTest(sim.Program{Drivers: map[string]core.Driver{"main": s.broker}})
		test(t, s)
	})
}

// start runs a host with its own connection to the state store.
func (s *site) start() (*wired.Host, *sim.Store) {
	registry := core.NewRegistry()
	testenv.Must(s.t, registry.Handle("*", func(ctx context.Context, job *core.Job) error {
		switch {
		case job.Type == "endless":
			<-ctx.Done()
		case job.Type == "minute":
			select {
			case <-time.After(time.Minute):
			case <-ctx.Done():
			}
		case job.Type == "flaky" && s.dying.Load():
			return core.Fail(errors.New("no such table"))
		}
		return ctx.Err()
	}))
	store := s.State.Connect()
	started := s.Start(sim.Program{Registry: registry, State: store})
	sim.Advance(5 * time.Second)
	return started, store
}

func (s *site) publish(process, jobType string, n int, delay time.Duration) {
	s.t.Helper()
	for range n {
		job, err := core.NewJob(jobType, nil)
		testenv.Must(s.t, err)
		testenv.Must(s.t, errors.Join(s.operator.Publishers.Publish(s.t.Context(), process, []core.Outgoing{{Job: job, Delay: delay}})...))
	}
}

// expect compares the problems, as "severity kind subject", and the unchecked kinds, as "? kind".
func (s *site) expect(want ...string) status.Summary {
	s.t.Helper()
	summary := status.Check(s.t.Context(), s.operator.ForStatus(), s.sampler)
	if got := outline(summary); !slices.Equal(got, want) {
		s.t.Fatalf("got %q, want %q\n%+v", got, want, summary)
	}
	for _, p := range summary.Problems {
		if p.Message == "" || p.Remedy == "" || !strings.HasPrefix(p.Page, "#/") || !strings.HasPrefix(p.Command, "consumer ") {
			s.t.Errorf("a problem lacks its remedy: %+v", p)
		}
	}
	if (summary.Status == status.OK) != (len(want) == 0) {
		s.t.Errorf("the status is %s with %q", summary.Status, want)
	}
	return summary
}

func outline(summary status.Summary) (lines []string) {
	for _, p := range summary.Problems {
		subject := p.Subject
		if p.Kind == "host_lost" {
			subject = "" // the machine's name
		}
		lines = append(lines, strings.TrimSpace(fmt.Sprint(p.Severity, " ", p.Kind, " ", subject)))
	}
	for _, u := range summary.Unchecked {
		lines = append(lines, "? "+strings.Join(u.Kinds, " "))
	}
	return lines
}

func (s *site) contains(text, want string) {
	s.t.Helper()
	if !strings.Contains(text, want) {
		s.t.Errorf("%q lacks %q", text, want)
	}
}
