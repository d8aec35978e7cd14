package workflows

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"testing"
	"time"

	"github.com/goconsumer/consumer"
	"github.com/goconsumer/consumer/cmd/consumer/cli"
	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/integration/internal/e2e"
	"github.com/goconsumer/consumer/internal/base/wait"
	"github.com/goconsumer/consumer/transport"
	pgtransport "github.com/goconsumer/consumer/transport/postgres"
)

// logVariable names the handlers' log, and makes the test binary act as a host.
const logVariable = "WORKFLOW_STEP_LOG"

func TestMain(m *testing.M) {
	if path := os.Getenv(logVariable); path != "" {
		if err := serveHost(path); err != nil {
			panic(err)
		}
		return
	}
	e2e.Main(m)
}

func serveHost(path string) error {
	log, err := os.OpenFile(path, os.O_APPEND|os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	defer log.Close()
	registry := core.NewRegistry()
	if err := registry.Handle(stepType, func(ctx context.Context, job *core.Job) error { return handle(ctx, job, log) }); err != nil {
		return err
	}
	cli.Main(cli.Options{Name: "host", Transports: []transport.Transport{pgtransport.Transport()}, Registry: registry})
	return nil
}

// handle logs a run at its start and, unless it is interrupted, just before it returns.
func handle(ctx context.Context, job *core.Job, log *os.File) error {
	var s step
	if err := json.Unmarshal(job.Payload, &s); err != nil {
		return core.Fail(err)
	}
	id, name, _ := consumer.StepFrom(ctx)
	entry{started, id, name, job.Attempt}.write(log)
	if !wait.Sleep(ctx, s.Work) {
		return ctx.Err()
	}
	if err := errors.Join(addSteps(ctx, s.Adds), consumer.SetResult(ctx, s.Name)); err != nil {
		return err
	}
	entry{ended, id, name, job.Attempt}.write(log)
	scripted := fmt.Errorf("%s: %s", s.Name, s.Does)
	switch {
	case s.Does == fail:
		return core.Fail(scripted)
	case s.Does == discard:
		return core.Discard(scripted)
	case s.Does == exhaust, job.Attempt < s.Does.attempts():
		return scripted
	}
	return nil
}

// addSteps outlasts an outage of the store, which would otherwise use attempts and change the outcome.
func addSteps(ctx context.Context, steps []step) error {
	if len(steps) == 0 {
		return nil
	}
	for {
		if err := consumer.AddSteps(ctx, build(steps)); !errors.Is(err, core.ErrUnavailable) || !wait.Sleep(ctx, 100*time.Millisecond) {
			return err
		}
	}
}
