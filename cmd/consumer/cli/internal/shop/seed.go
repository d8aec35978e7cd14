package shop

import (
	"context"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/feature/history"
	"github.com/goconsumer/consumer/internal/shared/schedule"
	"github.com/goconsumer/consumer/internal/wiring"
)

// Seed stores a made-up week of history and some run-time schedules. Call it before the hosts run.
func Seed(ctx context.Context, service *wiring.Service) error {
	for _, p := range service.Config().Processes {
		if err := service.History.Seed(ctx, p.Name, pastOf(p.Name)); err != nil {
			return fmt.Errorf("store the sample history: %w", err)
		}
	}
	for i, tenant := range []string{"acme", "globex"} {
		_, err := service.Schedules.Create(ctx, schedule.Schedule{
			Name: "export-" + tenant, Every: time.Duration(i+1) * 5 * time.Minute, Process: "reports", Type: "report.export",
			Payload: map[string]string{"format": "csv"}, Meta: map[string]any{"tenantId": tenant},
		})
		if err != nil {
			return fmt.Errorf("create a sample schedule: %w", err)
		}
	}
	return nil
}

// pastOf returns a process's traffic with a daily rhythm, which is now at its mean.
func pastOf(process string) func(time.Time, time.Duration) ([]history.SampleJobs, history.Backlog) {
	return func(from time.Time, length time.Duration) (jobs []history.SampleJobs, backlog history.Backlog) {
		load := (1 + 0.6*math.Sin(2*math.Pi*time.Since(from).Hours()/24)) * (0.85 + 0.3*rand.Float64())
		var running, delayed float64
		for _, k := range kinds {
			if k.process != process {
				continue
			}
			n := k.perSecond * load * length.Seconds()
			some := history.SampleJobs{
				Type: k.jobType, Completed: n, Run: time.Duration(float64(k.meanRunTime) * (0.8 + load/5)), Wait: time.Duration(load * float64(time.Second) / 2),
			}
			failing := n * k.failureShare * 2 * rand.Float64()
			if k.failure != nil {
				result, _ := errors.AsType[*core.Result](k.failure())
				switch result.Status {
				case core.StatusRetry:
					some.Retried = failing
				case core.StatusDiscard:
					some.Completed = n * (1 - k.failureShare)
					some.Discarded = n * k.failureShare
				default:
					some.Completed = n - failing
					some.Dead = failing
				}
			}
			jobs = append(jobs, some)
			running += k.perSecond * load * k.meanRunTime.Seconds()
			delayed += k.perSecond * load * (k.delay.Seconds() + 3*k.failureShare)
		}
		return jobs, history.Backlog{Ready: new(int64(running * load)), Running: new(int64(running)), Delayed: new(int64(delayed))}
	}
}
