package manage_test

import (
	"cmp"
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/engineapi/jobrun"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/ops/manage"
	"github.com/goconsumer/consumer/internal/recordstore"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/sim"
	"github.com/goconsumer/consumer/internal/testenv/sim/wired"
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
			slow := recordstore.Intercept(s.Records, func(_ context.Context, call func() error) error {
				time.Sleep(200 * time.Millisecond)
				return call()
			})
			eraser := s.OpenForTest(sim.Program{Role: host.RoleClient, Records: slow})
			job, err := core.NewJob("t", map[string]int{"customer": 7})
			testenv.Must(t, err)
			testenv.Must(t, errors.Join(s.client.Publishers.Publish(t.Context(), "p", []core.Outgoing{{Job: job}})...))
			sim.Advance(at)

			report, err := manage.Erase(t.Context(), eraser.ForManage(), "payload.customer=7", false)
			if err != nil || report.Jobs != 1 {
				t.Errorf("at %s: the report counts %d jobs, and the error is %v", at, report.Jobs, err)
			}
		})
	}
}

func TestErasureDeletesTheCheckpointThatACrashHasLeftAfterTheEnd(t *testing.T) {
	for name, result := range map[string]error{"Complete": nil, "Dead": core.Fail(errors.New("no")), "DeadWithoutRecord": core.Fail(errors.New("no"))} {
		t.Run(name, func(t *testing.T) {
			onSite(t, func(t *testing.T, s *site) {
				s.Features = append(s.Features, wired.Named("checkpoint")...)
				s.Config += "state: {store: memory}\n"
				if name == "DeadWithoutRecord" {
					s.Config = strings.Replace(s.Config, "tracking: {store: memory}\n", "", 1)
				}
				eraser := s.OpenForTest(sim.Program{Role: host.RoleClient})
				store := s.State.Connect()
				var ran *core.Job
				registry := core.NewRegistry()
				testenv.Must(t, registry.Handle("t", func(ctx context.Context, job *core.Job) error {
					ran = new(*job)
					err := jobrun.AwaitCheckpoint(ctx, jobrun.SaveCheckpoint(ctx, []byte(`"personal"`)))
					store.Down.Store(true) // The worker never deletes it.
					return cmp.Or(err, result)
				}))
				worker := s.Start(sim.Program{Registry: registry, State: store})
				job, err := core.NewJob("t", map[string]int{"customer": 7})
				testenv.Must(t, err)
				testenv.Must(t, errors.Join(eraser.Publishers.Publish(t.Context(), "p", []core.Outgoing{{Job: job}})...))
				sim.Advance(time.Minute)
				worker.Stop()
				_, wasLeft := eraser.Checkpoints.Stored(t.Context(), "p", ran)
				if !wasLeft || s.broker.Held("q").Waiting() > 0 {
					t.Fatal("the job has not ended with its checkpoint in the store")
				}

				_, err = manage.Erase(t.Context(), eraser.ForManage(), "payload.customer=7", false)
				testenv.Must(t, err)
				if value, stays := eraser.Checkpoints.Stored(t.Context(), "p", ran); stays {
					t.Errorf("the store still has %s", value)
				}
			})
		})
	}
}
