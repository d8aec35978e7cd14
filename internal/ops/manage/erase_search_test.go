package manage

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/sim"
	"github.com/goconsumer/consumer/tracking"
)

func TestErasureCountsAJobThatDiesMeanwhileOnce(t *testing.T) {
	const runTime = 5 * time.Second
	for at := runTime - 3*time.Second; at < runTime; at += 100 * time.Millisecond {
		onSite(t, func(t *testing.T, s *site) {
			registry := core.NewRegistry()
			testenv.Must(t, registry.Handle("t", func(context.Context, *core.Job) error {
				time.Sleep(runTime)
				return core.Fail(errors.New("no"))
			}))
			s.Start(sim.Program{Registry: registry})
			slow := tracking.Intercept(s.Records, func(_ context.Context, call func() error) error {
				time.Sleep(200 * time.Millisecond)
				return call()
			})
			eraser := s.OpenForTest(sim.Program{Role: host.RoleClient, Records: slow})
			job, err := core.NewJob("t", map[string]int{"customer": 7})
			testenv.Must(t, err)
			testenv.Must(t, errors.Join(s.client.Publish(t.Context(), "p", []core.Outgoing{{Job: job}})...))
			sim.Advance(at)

			report, err := Erase(t.Context(), eraser, "payload.customer=7", false)
			if err != nil || report.Jobs != 1 {
				t.Errorf("at %s: the report counts %d jobs, and the error is %v", at, report.Jobs, err)
			}
		})
	}
}
