package processes

import (
	"bytes"
	"context"
	"encoding/gob"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/core/drivertest"
	"github.com/goconsumer/consumer/internal/base/wait"
	"github.com/goconsumer/consumer/internal/engineapi/eventkind"
	"github.com/goconsumer/consumer/internal/shared/supervision"
)

// childMark makes the test binary a child OS process.
const childMark = "PROCESSES_TEST_CHILD"

// childMain runs a replica on a private in-memory broker. The setup is a job count or a mode:
// "exit" crashes during a job, "idle exit" before any job, "fail" fails one, and "steady" works for a minute.
func childMain() int {
	link, err := Connect(os.Stdin, os.NewFile(3, "reports"))
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 2
	}
	setup := string(link.Setup())
	switch setup {
	case "idle exit":
		return 3
	case "refuse":
		link.Refuse(&core.SetupError{Sentence: "this child is not set up"})
		return 1
	}
	n, err := strconv.Atoi(setup)
	switch {
	case setup == "steady":
		n = 600
	case err != nil:
		n = 1
	}
	broker := drivertest.NewMemory(drivertest.Republishing())
	for i := range n {
		broker.Push("q", fmt.Appendf(nil, `{"jobId":"job_%d","jobType":"t","payload":{}}`, i))
	}
	registry := core.NewRegistry()
	err = registry.Handle("t", func(ctx context.Context, _ *core.Job) error {
		switch setup {
		case "fail":
			return core.Fail(errors.New("the card is declined"))
		case "exit":
			fmt.Println("a job ends this process")
			os.Exit(3)
		case "steady":
			wait.Sleep(ctx, 100*time.Millisecond)
		}
		return nil
	})
	if err != nil {
		return 2
	}
	log := slog.New(slog.NewTextHandler(os.NewFile(4, "log"), nil))
	m, err := New([]Spec{{Name: "p", Transport: "m", Queue: "q", Concurrency: 1}}, Options{
		Endpoints: []Endpoint{{Name: "m", URL: "memory://"}},
		Resources: oneDriver{broker.Open()},
		Registry:  registry, Listeners: []core.Listener{link.Listener()}, Logger: log, FirstReplica: 1,
	})
	if err != nil {
		link.Refuse(err)
		return 1
	}
	if link.Serve(context.Background(), m) != nil {
		return 1
	}
	return 0
}

// parent hosts one process whose replicas run childMain.
type parent struct {
	*Manager
	log lockedText

	mu       sync.Mutex
	failures []string
	relayed  map[core.EventKind]int
}

type lockedText struct {
	mu   sync.Mutex
	text bytes.Buffer
}

func (l *lockedText) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.Write(p)
}

func (l *lockedText) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.String()
}

func newParent(t *testing.T, setup string, change ...func(*Spec)) *parent {
	t.Helper()
	p := &parent{relayed: map[core.EventKind]int{}}
	spec := Spec{Name: "p", Transport: "m", Queue: "q", Isolation: supervision.IsolationOS, Restart: Restart{Initial: time.Millisecond, Max: 5 * time.Millisecond, Limit: 2}}
	for _, c := range change {
		c(&spec)
	}
	path, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	p.Manager, err = New([]Spec{spec}, Options{
		Endpoints: []Endpoint{{Name: "m", URL: "memory://"}},
		Resources: oneDriver{},
		Logger:    slog.New(slog.NewTextHandler(&p.log, nil)),
		Child: func(_ Spec, replica int) (Launcher, error) {
			setups := strings.Split(setup, "|") // one per replica
			return Launch(supervision.Child{Path: path, Args: []string{"child"}, Env: append(os.Environ(), childMark+"=1"), Setup: []byte(setups[min(replica, len(setups)-1)]), Log: &p.log}), nil
		},
		Relayed: []core.Listener{func(e *core.Event) {
			p.mu.Lock()
			defer p.mu.Unlock()
			p.relayed[e.Kind]++
			if e.Failed() {
				p.failures = append(p.failures, e.ErrText)
			}
		}},
	})
	if err != nil {
		t.Fatal(err)
	}
	return p
}

// start runs the host. stop shuts it down and returns Run's error.
func (p *parent) start(t *testing.T) (stop func() error) {
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan error, 1)
	go func() { done <- p.Run(ctx) }()
	var once sync.Once
	var err error
	stop = func() error {
		once.Do(func() { cancel(); err = <-done })
		return err
	}
	t.Cleanup(func() { _ = stop() })
	return stop
}

func eventually(t *testing.T, what string, ok func() bool) {
	t.Helper()
	deadline := time.After(30 * time.Second)
	for !ok() {
		select {
		case <-deadline:
			t.Fatalf("not in time: %s", what)
		case <-time.After(5 * time.Millisecond):
		}
	}
}

func TestChildSendsReportsAndHandlesCommands(t *testing.T) {
	t.Parallel()
	p := newParent(t, "200")
	stop := p.start(t)
	eventually(t, "all jobs are reported", func() bool { return p.Status()[0].Finished == 200 })
	if s := p.Status()[0]; !s.Ready || s.State != supervision.StateRunning || len(s.PIDs) != 1 || s.PIDs[0] == os.Getpid() {
		t.Errorf("it is %+v", s)
	}
	p.current()[0].setPaused(true)
	eventually(t, "it is paused", func() bool { s := p.Status()[0]; return s.State == supervision.StatePaused && s.Ready })
	p.current()[0].setPaused(false)
	eventually(t, "it works again", func() bool { return p.Status()[0].State == supervision.StateRunning })
	if err := stop(); err != nil {
		t.Errorf("stop: %v", err)
	}
	if n := p.relayed[eventkind.Finished]; n != 200 || p.relayed[eventkind.Started] != 200 {
		t.Errorf("relayed %v", p.relayed)
	}
	if s := p.Status()[0]; s.Restarts != 0 || len(s.PIDs) != 0 || s.Finished != 200 {
		t.Errorf("stopped, it is %+v", s)
	}
}

func TestChildRelaysTheErrorOfAFailure(t *testing.T) {
	t.Parallel()
	p := newParent(t, "fail")
	p.start(t)
	var failures []string
	eventually(t, "the failure is relayed", func() bool {
		p.mu.Lock()
		defer p.mu.Unlock()
		failures = p.failures
		return len(failures) > 0
	})
	if failures[0] != "the card is declined" {
		t.Errorf("the error is %q", failures[0])
	}
}

func TestIdleChildCrashesAreACrashLoop(t *testing.T) {
	t.Parallel()
	err := newParent(t, "idle exit").Run(t.Context())
	if loop, ok := errors.AsType[*supervision.CrashLoopError](err); !ok || loop.Crashes != 3 || !strings.Contains(err.Error(), "exit status 3") {
		t.Errorf("got %v", err)
	}
}

// Killing an idle replica must not fail the working ones. On Kafka, a replica is idle until it
// is assigned partitions.
func TestIdleChildCrashesAreToleratedWhileAnotherReplicaWorks(t *testing.T) {
	t.Parallel()
	const limit = 4
	p := newParent(t, "steady|idle exit", func(s *Spec) {
		s.Replicas, s.Restart = 2, Restart{Initial: 500 * time.Millisecond, Max: 500 * time.Millisecond, Limit: limit}
	})
	stop := p.start(t)
	eventually(t, "it was started more often than a crash loop allows", func() bool { return p.Status()[0].Restarts > limit+1 })
	if s := p.Status()[0]; s.State == supervision.StateFailed {
		t.Errorf("it is %+v", s)
	}
	_ = stop() // a child may crash during shutdown
}

func TestChildCrashDuringAJobIsNotACrashLoop(t *testing.T) {
	t.Parallel()
	p := newParent(t, "exit")
	stop := p.start(t)
	eventually(t, "it was started more often than a crash loop allows", func() bool { return p.Status()[0].Restarts > 4 })
	if s := p.Status()[0]; s.State == supervision.StateFailed {
		t.Errorf("it is %+v", s)
	}
	_ = stop() // a child may crash during shutdown
	if !strings.Contains(p.log.String(), `msg=child.output process=p transport=m queue=q replica=0 stream=stdout line="a job ends this process"`) {
		t.Errorf("its output is not in the log:\n%s", p.log.String())
	}
}

func TestChildSetupErrorIsPermanent(t *testing.T) {
	t.Parallel()
	err := newParent(t, "refuse").Run(t.Context())
	if supervision.ExitCode(err) != supervision.ExitConfig || !strings.Contains(err.Error(), "this child is not set up") {
		t.Errorf("got %v", err)
	}
}

func TestAnAbortEndsAChildAtOnce(t *testing.T) {
	t.Parallel()
	p := newParent(t, "0")
	stop := p.start(t)
	eventually(t, "it works", func() bool { return p.Status()[0].Ready })
	begin := time.Now()
	p.Abort()
	if err := stop(); err != nil || time.Since(begin) > 5*time.Second {
		t.Errorf("the abort took %v and gave %v", time.Since(begin), err)
	}
}

func TestRestartLimitIgnoresOutagesAndPoisonJobs(t *testing.T) {
	t.Parallel()
	boom := errors.New("boom")
	idle, busy := &childCrashError{text: "gone"}, &childCrashError{hadWork: true, text: "gone"}
	var failures failureCounts
	for i, step := range []struct {
		stable, up bool
		err        error
		want       failureCounts
	}{
		{false, false, boom, failureCounts{unreachable: 1}},
		{false, false, boom, failureCounts{unreachable: 2}},
		{false, true, boom, failureCounts{crashes: 1, exits: 1}},
		{false, false, idle, failureCounts{crashes: 2, exits: 2}},
		{false, true, busy, failureCounts{crashes: 2, exits: 3}},
		{false, false, &panicError{"boom"}, failureCounts{crashes: 3, exits: 4}},
		{true, true, busy, failureCounts{exits: 1}},
		{true, true, boom, failureCounts{crashes: 1, exits: 1}},
	} {
		failures.add(step.stable, step.up, step.err)
		if failures != step.want {
			t.Errorf("step %d: %+v, want %+v", i, failures, step.want)
		}
	}
}

func TestOutputIsLoggedByTheLine(t *testing.T) {
	t.Parallel()
	var text bytes.Buffer
	o := newOutputLog(slog.New(slog.NewTextHandler(&text, &slog.HandlerOptions{ReplaceAttr: func(_ []string, a slog.Attr) slog.Attr {
		if a.Key == slog.TimeKey || a.Key == slog.LevelKey {
			return slog.Attr{}
		}
		return a
	}})))
	out, err := o.stream("stdout"), o.stream("stderr")
	for _, part := range []string{"on", "e\r\ntwo\n\nthr", "ee\n", strings.Repeat("x", maxLine), "y\n", "redis://:hush-hush@h"} {
		if _, err := io.WriteString(out, part); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := io.WriteString(err, "panic: no\nfatal error: runtime: out of memory\n"); err != nil {
		t.Fatal(err)
	}
	o.flush()
	want := []string{
		`stream=stdout line=one`, `stream=stdout line=two`, `stream=stdout line=three`,
		`stream=stdout line=` + strings.Repeat("x", maxLine), `stream=stdout line=y`,
		`stream=stderr line="panic: no"`, `stream=stderr line="fatal error: runtime: out of memory"`,
		`stream=stdout line=redis://:***@h`,
	}
	if got := strings.TrimSpace(text.String()); got != "msg=child.output "+strings.Join(want, "\nmsg=child.output ") {
		t.Errorf("got\n%s", got)
	}
	if o.fatal() != "fatal error: runtime: out of memory" {
		t.Errorf("fatal is %q", o.fatal())
	}
}

func TestOrphanedChildAbortsAndRequeuesItsJobs(t *testing.T) {
	t.Parallel()
	commands, parentEnd := io.Pipe()
	go func() {
		parent := newSender[command](parentEnd)
		_ = parent.send(&command{Op: opSetup, Setup: []byte("s")})
		_ = parent.send(&command{Op: opOverride})
	}()
	link, err := Connect(commands, io.Discard)
	if err != nil || string(link.Setup()) != "s" {
		t.Fatalf("setup %q, %v", link.Setup(), err)
	}
	broker := drivertest.NewMemory(drivertest.Republishing())
	broker.Push("q", []byte(`{"jobId":"job_1","jobType":"t","payload":{}}`))
	running := make(chan struct{})
	registry := core.NewRegistry()
	err = registry.Handle("t", func(ctx context.Context, _ *core.Job) error {
		close(running)
		<-ctx.Done()
		return ctx.Err()
	})
	if err != nil {
		t.Fatal(err)
	}
	m, err := New([]Spec{{Name: "p", Transport: "m", Queue: "q", ShutdownTimeout: time.Hour}}, Options{
		Endpoints: []Endpoint{{Name: "m", URL: "memory://"}},
		Resources: oneDriver{broker.Open()},
		Registry:  registry, Listeners: []core.Listener{link.Listener()}, Logger: slog.New(slog.DiscardHandler),
	})
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
	defer cancel()
	served := make(chan error, 1)
	go func() { served <- link.Serve(ctx, m) }()
	<-running
	begin := time.Now()
	parentEnd.Close()
	if err := <-served; err != nil || time.Since(begin) > 5*time.Second {
		t.Errorf("it ended after %v with %v", time.Since(begin), err)
	}
	if held := broker.Held("q"); len(held.Ready) != 1 {
		t.Errorf("the broker holds %+v", held)
	}
}

// A child that is killed by its job cannot report afterwards.
func TestEventsAreFlushedBeforeASuspectedPoisonJobRuns(t *testing.T) {
	t.Parallel()
	commands, parentEnd := io.Pipe()
	defer parentEnd.Close()
	go func() { _ = newSender[command](parentEnd).send(&command{Op: opSetup}) }()
	reports, childExit := io.Pipe()
	link, err := Connect(commands, childExit)
	if err != nil {
		t.Fatal(err)
	}
	go func() { // Serve is not running, so there are no periodic reports
		link.forward(&core.Event{Kind: eventkind.Finished, Outcome: core.OutcomeSuccess})
		link.forward(&core.Event{Kind: core.EventRedelivered, N: 3})
		link.forward(&core.Event{Kind: eventkind.Suspect, N: 2})
	}()
	var received []core.EventKind
	for decoder := gob.NewDecoder(reports); len(received) < 3; {
		var r report
		if err := decoder.Decode(&r); err != nil {
			t.Fatal(err)
		}
		for _, e := range r.Events {
			received = append(received, e.Kind)
		}
	}
	if !slices.Equal(received, []core.EventKind{eventkind.Finished, core.EventRedelivered, eventkind.Suspect}) {
		t.Errorf("the parent received %v", received)
	}
}
