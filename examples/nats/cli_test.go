package nats

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"os"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/goconsumer/consumer"
	"github.com/goconsumer/consumer/cmd/consumer/cli"
	"github.com/goconsumer/consumer/transport"
)

// program runs commands with the consumer.yaml of this directory.
type program struct {
	t        *testing.T
	env      []string
	handlers func(*consumer.Worker)
}

func (p program) execute(ctx context.Context, line string) (stdout string, code int) {
	var out bytes.Buffer
	code = cli.Execute(ctx,
		cli.Options{Handlers: p.handlers, Transports: []transport.Transport{Transport()}},
		cli.Process{Args: strings.Fields(line), Stdout: &out, Stderr: p.t.Output(), Env: p.env, Signals: make(chan os.Signal)})
	return out.String(), code
}

func (p program) mustRun(line string) string {
	p.t.Helper()
	out, code := p.execute(p.t.Context(), line)
	if code != cli.ExitOK {
		p.t.Fatalf("%s: exit %d", line, code)
	}
	return strings.TrimSpace(out)
}

type counts struct {
	Ready, Delayed, Dead int
	InFlight             int `json:"in_flight"`
}

func (p program) awaitStats(want counts) {
	p.t.Helper()
	for deadline := time.Now().Add(time.Minute); ; <-time.After(20 * time.Millisecond) {
		var stats []counts
		if err := json.Unmarshal([]byte(p.mustRun("stats -o json")), &stats); err != nil {
			p.t.Fatal(err)
		}
		if stats[0] == want {
			return
		}
		if time.Now().After(deadline) {
			p.t.Fatalf("stats = %+v, want %+v", stats[0], want)
		}
	}
}

func TestCommandsWorkFromYAML(t *testing.T) {
	p := program{t: t, env: []string{"NATS_URL=" + startServer(t)}}
	var runs atomic.Int32
	closeOrder := func(context.Context, json.RawMessage) error {
		if runs.Add(1) == 1 {
			return consumer.Fail(errors.New("out of stock"))
		}
		return nil
	}
	p.handlers = func(w *consumer.Worker) { consumer.Handle(w, "order.close", closeOrder) }
	id := p.mustRun("publish --process=job-nats --type=order.close")
	p.mustRun("publish --process=job-nats --type=demo.later --delay=1h")
	p.awaitStats(counts{Ready: 1, Delayed: 1})

	ctx, stop := context.WithCancel(t.Context())
	exit := make(chan int)
	go func() {
		_, code := p.execute(ctx, "run --process=job-nats")
		exit <- code
	}()
	defer func() {
		stop()
		if code := <-exit; code != cli.ExitOK {
			t.Errorf("run: exit %d", code)
		}
	}()

	p.awaitStats(counts{Delayed: 1, Dead: 1})
	if out := p.mustRun("dlq ls --process=job-nats"); !strings.Contains(out, id) || !strings.Contains(out, "out of stock") {
		t.Errorf("dlq ls lacks job %s or its error:\n%s", id, out)
	}
	p.mustRun("dlq replay --process=job-nats")
	p.awaitStats(counts{Delayed: 1})
	if n := runs.Load(); n != 2 {
		t.Errorf("the job ran %d times, want 2", n)
	}
}

func TestConfigErrorsHaveFileAndLine(t *testing.T) {
	out, code := program{t: t, env: []string{"NATS_REPLICAS=2"}}.execute(t.Context(), "config check")
	if want := "consumer.yaml:8: processes.job-nats.nats.replicas must be odd"; code != cli.ExitConfig || !strings.Contains(out, want) {
		t.Errorf("exit %d with %q, want 78 with %q", code, out, want)
	}
}
