package delivery

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/goconsumer/consumer/integration/internal/e2e"
	"github.com/goconsumer/consumer/internal/testenv"
)

const reloadConfig = `
transports:
  redis: {url: "REDIS"}
defaults:
  transport: redis
  types: ["play.*"]
  concurrency: 4
  redis: {lease: 2s, delay_poll: 100ms, sweep: 500ms}
processes:
  steady: {queue: steady}
  edited: {queue: edited, concurrency: EDITED}
  apart: {queue: apart, isolation: os}
  logs: {queue: logs, types: ["x.*"]}
handlers:
  x.y: HANDLER
admin: {listen: "127.0.0.1:0"}
EXTRA
`

func TestReloadsUnderLoadRestartOnlyWhatChangedAndLoseNothing(t *testing.T) {
	testenv.Full(t)
	t.Parallel()
	e2e.EachBroker(t, reloadsUnderLoad)
}

func reloadsUnderLoad(t *testing.T, b e2e.Broker) {
	const reloads, invalid, handler, added, removed = 30, 7, 11, 15, 19
	l := e2e.NewLab(t, e2e.LongSessions(b), reloadConfig)
	write := func(edited, handler, extra string) {
		l.Configure(strings.NewReplacer("EDITED", edited, "HANDLER", handler, "EXTRA", extra).Replace(b.Translate(reloadConfig)))
	}
	write("4", "{log: {}}", "")
	queues := []string{"steady", "edited", "apart"}
	published := map[string][]string{}
	for _, queue := range queues {
		published[queue] = l.Push(queue, "play.job", 0, e2e.Sized(1500, 4000), func(int) string { return `{"ms":10}` })
	}
	p := l.Start(e2e.Worker, nil, "run", "--all")
	addr := p.AdminAddr()
	e2e.AwaitReadiness(t, addr, http.StatusOK, 30*time.Second)
	child := e2e.Processes(t, addr)["apart"].PIDs

	edited, handlers, extra := 4, "{log: {}}", ""
	starts := len(e2e.Processes(t, addr))
	for i := range reloads {
		var want e2e.LogEntry
		switch i {
		case invalid:
			l.Configure("processes: {steady: {queue: other, concurency: 3}}\n")
		case handler:
			handlers = `{exec: {command: ["true"]}}`
			want.Restarted = []string{"logs"}
		case added:
			extra = "# late is hosted"
			want.Started = []string{"late"}
		case removed:
			extra = ""
			want.Stopped = []string{"late"}
		default:
			edited = 4 + (edited+1)%4
			want.Restarted = []string{"edited"}
		}
		if i != invalid {
			write(fmt.Sprint(edited), handlers, extra)
		}
		if extra != "" {
			insertProcess(l, "  late: {queue: "+b.Queue("late")+"}")
		}
		p.Signal(syscall.SIGHUP)
		var all []e2e.LogEntry
		e2e.Eventually(t, 10*time.Second, fmt.Sprintf("the host answers SIGHUP %d", i), func() bool {
			all = p.Entries("config.reloaded", "config.refused")
			return len(all) == i+1
		})
		got := all[i]
		if got.Msg == "config.refused" != (i == invalid) || !slices.Equal(got.Restarted, want.Restarted) ||
			!slices.Equal(got.Started, want.Started) || !slices.Equal(got.Stopped, want.Stopped) {
			t.Errorf("SIGHUP %d gave %+v, want %+v", i, got, want)
		}
		if _, quick := b.(e2e.Redis); quick { // on the others, reloads also interrupt a start
			starts += len(want.Restarted) + len(want.Started)
			e2e.Eventually(t, 10*time.Second, "the changed process is ready", func() bool {
				return len(p.Entries("process.ready")) >= starts
			})
		}
	}
	if faults := p.Entries("config.fault"); len(faults) == 0 || !slices.ContainsFunc(faults, func(e e2e.LogEntry) bool { return strings.Contains(e.Fault, `:1: unknown key "concurency"`) }) {
		t.Errorf("the faults of the bad file: %+v", faults)
	}
	for _, queue := range queues {
		l.AwaitEmpty(queue, time.Minute)
	}
	ready := map[string]int{}
	for _, e := range p.Entries("process.ready") {
		ready[e.Process]++
	}
	if _, quick := b.(e2e.Redis); quick && (ready["late"] != 1 || ready["edited"] != reloads-4+1) { // others' start takes longer than a reload
		t.Errorf("how often changed processes became ready: %v", ready)
	}
	if ready["steady"] != 1 || ready["apart"] != 1 || ready["logs"] != 2 {
		t.Errorf("how often each process became ready: %v", ready)
	}
	if now := e2e.Processes(t, addr)["apart"].PIDs; !slices.Equal(now, child) {
		t.Errorf("the child process %v became %v", child, now)
	}
	p.Stop(15 * time.Second)

	// Ids have their queue in them.
	done := e2e.Results(l.ReadLedger(), "SUCCESS")
	for _, queue := range queues {
		for _, id := range published[queue] {
			if done[id] != 1 {
				t.Fatalf("job %s ran %d times", id, done[id])
			}
		}
	}
	if cancelled := e2e.Results(l.ReadLedger(), "CANCELLED"); len(cancelled) != 0 {
		t.Errorf("%d jobs were cancelled", len(cancelled))
	}
}

// insertProcess adds a line to the config's processes.
func insertProcess(l *e2e.Lab, line string) {
	l.T.Helper()
	l.Edit("processes:\n", "processes:\n"+line+"\n")
}
