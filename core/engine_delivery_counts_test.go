package core_test

import (
	"context"
	"testing"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/engineapi/jobrun"
	"github.com/goconsumer/consumer/internal/testenv/shapes"
)

// countingDriver reports a job's counts in the Delivery instead of the body.
type countingDriver struct {
	core.Driver
	attempt, deferred, crashes int
}

func (k countingDriver) OpenSource(ctx context.Context, b core.Binding, n core.Notices) (core.Source, error) {
	s, err := k.Driver.OpenSource(ctx, b, n)
	return keeping{s, k}, err
}

type keeping struct {
	core.Source
	kept countingDriver
}

func (k keeping) Receive(ctx context.Context, most int) ([]*core.Delivery, error) {
	ds, err := k.Source.Receive(ctx, most)
	for _, d := range ds {
		d.Attempt, d.Deferred, d.Crashes = k.kept.attempt, k.kept.deferred, k.kept.crashes
	}
	return ds, err
}

func TestDeliveryCountsOverrideTheEnvelope(t *testing.T) {
	onBroker(t, shapes.Lanes(), func(s *fixture) {
		s.push("no envelope")
		var seen core.Job
		s.start(map[string]core.Handler{"job": func(_ context.Context, j *core.Job) error {
			seen = *j
			return nil
		}}, func(c *core.EngineConfig) {
			c.Driver, c.DefaultJobType = countingDriver{c.Driver, 3, 7, 2}, "job"
		})
		s.pass(0)
		if seen.Attempt != 3 || seen.Meta.Deferred() != 7 || seen.Meta.Crashes() != 2 {
			t.Errorf("it ran as attempt %d, deferred %d times, with %d crashes, want 3, 7 and 2", seen.Attempt, seen.Meta.Deferred(), seen.Meta.Crashes())
		}
	})
}

func TestDeliveryCrashCountEnforcesMaxCrashes(t *testing.T) {
	onBroker(t, shapes.Lanes(), func(s *fixture) {
		s.push(envelope("poison", "job"))
		s.start(map[string]core.Handler{"job": succeed}, func(c *core.EngineConfig) {
			c.Driver, c.MaxCrashes = countingDriver{Driver: c.Driver, crashes: 3}, 2
		})
		s.pass(0)
		if got := s.dead("poison"); got.Reason != jobrun.ReasonCrashed || got.Job.Meta.Crashes() != 3 {
			t.Errorf("it is dead as %s with %d crashes, want crashed and 3", got.Reason, got.Job.Meta.Crashes())
		}
	})
}
