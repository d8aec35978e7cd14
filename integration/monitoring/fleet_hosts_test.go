package monitoring

import (
	"net/http"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/goconsumer/consumer/integration/internal/e2e"
	"github.com/goconsumer/consumer/internal/feature/fleet"
	"github.com/goconsumer/consumer/internal/testenv"
)

func TestHostsAreListedUntilTheyStopOrAreLost(t *testing.T) {
	t.Parallel()
	l := newRedisHostsLab(t)
	l.Extend("isolation: os")
	killed, stopped, console := l.ready(), l.ready(), l.serve()
	l.await(console, "both hosts report, and serve does not", hasHealth("ok", "ok"))
	stopped.Stop(hostsLimit)
	slow := l.push(1, `{"ms":200000}`)[0]
	h := l.await(console, "one host is left, with a long job", func(f fleet.Overview) bool {
		return len(f.Hosts) == 1 && len(f.Hosts[0].Longest) == 1 && f.Hosts[0].Longest[0].RunningSeconds >= 1 && len(f.Warnings) == 0
	}).Hosts[0]
	if h.PID != killed.Cmd.Process.Pid || h.Name == "" || h.MemoryBytes < 1<<20 || h.Busy != 1 || h.Slots != 8 || h.Longest[0].ID != slow {
		t.Errorf("the host is %+v", h)
	}
	l.expectText(l.Command("hosts"), h.Name, "play: running 1/8", slow)

	killed.Kill()
	f := l.await(console, "the killed host is lost", hasHealth("lost"))
	l.push(3, "{}") // by now the orphaned child has exited and cannot take one
	if silent := f.At.Sub(f.Hosts[0].SeenAt); e2e.Acceptance && silent > 15*time.Second {
		t.Errorf("the host was marked after %s", silent)
	}
	l.expectText(l.Command("hosts"), "lost for", "process play has 4 jobs and no live worker")
}

func TestQueueWithJobsAndNoWorkerIsAWarning(t *testing.T) {
	t.Parallel()
	e2e.EachBroker(t, func(t *testing.T, b e2e.Broker) {
		l := newHostsLab(t, b)
		host := l.ready()
		l.call(host, "POST /processes/play/stop", "", http.StatusOK)
		ids := l.push(2, "{}")
		l.await(host, "there is a warning", func(f fleet.Overview) bool {
			return len(f.Warnings) == 1 && f.Warnings[0].Kind == "no_worker" && f.Warnings[0].Process == "play"
		})
		l.call(host, "POST /processes/play/start", "", http.StatusOK)
		l.AwaitSuccess(hostsLimit, ids...)
		l.await(host, "the warning is gone", func(f fleet.Overview) bool { return len(f.Warnings) == 0 })
	})
}

func TestConfigsAreComparedWithoutPerHostSettingsAndSecrets(t *testing.T) {
	t.Parallel()
	l := newRedisHostsLab(t)
	l.Edit("processes:\n", "processes:\n  other: {transport: redis, queue: other}\n", `"127.0.0.1:0"`, `"${LISTEN:-127.0.0.1:0}"`)
	l.Append(`handlers: {hook: {http: {url: "http://127.0.0.1:1/", headers: {X-Key: "${KEY:-first-secret}"}}}}` + "\n")
	first := l.ready()
	second := l.Start(l.Binary, []string{"LISTEN=" + e2e.FreeAddress(t), "KEY=second-secret"}, "run", "--process=other")
	e2e.AwaitReadiness(t, second.AdminAddr(), http.StatusOK, hostsLimit)
	agree := func(f fleet.Overview) bool {
		return len(f.Hosts) == 2 && f.Hosts[0].Config == f.Hosts[1].Config && len(f.Warnings) == 0
	}
	l.await(first, "the configs agree", agree)
	stored := l.store.Client().HGetAll(t.Context(), "consumer:state:v1:fleet:{hosts}")
	if len(stored.Val()) != 2 || strings.Contains(stored.String(), "secret") {
		t.Errorf("the store holds %s", stored)
	}

	l.Edit("concurrency: 8", "concurrency: 9")
	second.Signal(syscall.SIGHUP)
	f := l.await(first, "the configs differ", func(f fleet.Overview) bool { return len(f.Warnings) == 1 })
	if w := f.Warnings[0]; w.Kind != "config_differs" || len(w.HostIDs) != 1 || !strings.HasSuffix(w.Message, " in processes.play") {
		t.Errorf("the warning is %+v", w)
	}
	first.Signal(syscall.SIGHUP)
	l.await(first, "the configs agree again", agree)
}

func TestOutageOfTheStoreIsNotShownAsLostHosts(t *testing.T) {
	testenv.Full(t)
	t.Parallel()
	l := newRedisHostsLab(t, e2e.DurableRedis...)
	hosts, console := []*e2e.Program{l.ready(), l.ready(), l.ready()}, l.serve()
	l.await(console, "all hosts report", hasHealth("ok", "ok", "ok"))
	l.store.Kill()
	l.call(console, "GET /hosts", "", http.StatusBadGateway)
	l.AwaitSuccess(hostsLimit, l.push(10, "{}")...)
	time.Sleep(12 * time.Second) // longer than a host may be silent
	l.store.Restart()
	if f := l.await(console, "the store answers", func(fleet.Overview) bool { return true }); !hasHealth("ok", "ok", "ok")(f) {
		t.Errorf("the first answer after the outage is %+v", f)
	}
	if slices.ContainsFunc(hosts, func(p *e2e.Program) bool { return len(p.Outages("fleet.unavailable")) != 1 }) {
		t.Error("a host did not log the outage exactly once")
	}
}

func TestHostWithoutAStoreCoversItself(t *testing.T) {
	t.Parallel()
	l := newRedisHostsLab(t)
	l.Edit("state: {transport: state}\n", "", "127.0.0.1:0", e2e.FreeAddress(t))
	host := l.ready()
	l.expectText(l.call(host, "GET /info", "", http.StatusOK), `"fleet":"host"`)
	l.expectText(l.call(host, "PUT /fleet/processes/play/concurrency", `{"concurrency":2}`, http.StatusOK), `"scope":"host"`, `"complied":1`)
	l.expectText(l.Command("hosts"), "play: running 0/2", "concurrency 2 on this host", "covers one host")
	if code, _, stderr := l.Run(l.Binary, "concurrency", "set", "2", "--process=play"); code != 78 || !strings.Contains(stderr, "share no state store") {
		t.Errorf("concurrency set: exit code %d: %s", code, stderr)
	}
}
