package track

import (
	"context"
	"errors"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/core/drivertest"
	"github.com/goconsumer/consumer/internal/engineapi/jobrun"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/tracking"
)

func TestOnlyAJobThatCanContinueKeepsItsCheckpoint(t *testing.T) {
	checkpoint := []byte(strconv.Quote(strings.Repeat("x", 60<<10)))
	registry := core.NewRegistry()
	testenv.Must(t, registry.Handle("t", func(ctx context.Context, job *core.Job) error {
		saved, err := jobrun.LoadCheckpoint(ctx)
		switch {
		case err != nil:
			return err
		case saved == nil:
			jobrun.RequestYield(ctx)
			return jobrun.SaveCheckpoint(ctx, checkpoint)
		case job.ID == "dead":
			return core.Fail(errors.New("no"))
		}
		return nil
	}))
	handlers, err := registry.View(nil)
	testenv.Must(t, err)
	onRealStores(t, func(t *testing.T, store tracking.Store, bytes func() int64) {
		f := newFixture(t, store, tracking.Options{})
		broker := drivertest.NewMemory(drivertest.Shapes()[0])
		binding := core.Binding{Process: "p", Queue: "q", Concurrency: 4}
		port, err := broker.Open().OpenPublisher(f.ctx, binding)
		testenv.Must(t, err)
		publisher := core.NewPublisher(port, core.PublisherConfig{Extensions: []core.Extension{f.Extension("p")}})
		engine, err := core.NewEngine(core.EngineConfig{
			Driver: broker.Open(), Binding: binding, Handlers: handlers, Timeout: time.Minute, Extensions: []core.Extension{f.Extension("p")},
		})
		testenv.Must(t, err)
		stopped := make(chan error)
		go func() { stopped <- engine.Run(f.ctx) }()
		t.Cleanup(func() { testenv.Must(t, <-stopped) })
		ctx, cancel := context.WithTimeout(f.ctx, time.Minute)
		defer cancel()

		testenv.Must(t, publisher.Publish(ctx, newJob("complete", "t", `{"n":1}`)))
		job, err := f.Wait(ctx, "complete")
		testenv.Must(t, err)
		equal(t, "payload", string(job.Payload), `{"n":1}`)
		t.Logf("the complete job takes %d bytes", bytes())
		if bytes() > 4<<10 {
			t.Error("its record has kept the checkpoint")
		}

		testenv.Must(t, publisher.Publish(ctx, newJob("dead", "t", `{}`)))
		job, err = f.Wait(ctx, "dead")
		wantError(t, err, tracking.ErrFailed)
		equal(t, "checkpoint of the dead job", len(job.Checkpoint), len(checkpoint))
	})
}
