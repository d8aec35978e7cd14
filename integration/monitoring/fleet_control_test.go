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
)

func complied(n int) func(fleet.Overview) bool {
	return func(f fleet.Overview) bool {
		return len(f.Overrides) == 1 && f.Overrides[0].Hosts == n && f.Overrides[0].Complied == n
	}
}

func isPausedOn(n int) func(fleet.Overview) bool {
	return func(f fleet.Overview) bool { return complied(n)(f) && f.Overrides[0].PausedHosts == n }
}

func TestPauseStopsAllHostsAndThoseThatStartLater(t *testing.T) {
	t.Parallel()
	e2e.EachBroker(t, func(t *testing.T, b e2e.Broker) {
		l := newHostsLab(t, b)
		first := l.ready()
		l.Extend("isolation: os") // for the other hosts
		l.ready()
		ids := l.push(200, `{"ms":100}`)
		e2e.Eventually(t, hostsLimit, "jobs run", func() bool { return len(l.ReadLedger()) > 0 })

		l.await(first, "both hosts are listed", func(f fleet.Overview) bool { return len(f.Hosts) == 2 })
		l.expectText(l.Command("pause", "--process=play"), "play: paused on all hosts (")
		pausedAt := time.Now()
		l.await(first, "both hosts are paused", isPausedOn(2))
		deadline := time.Now().Add(time.Second) // for jobs that had their slot already
		if e2e.Acceptance {
			deadline = pausedAt.Add(2 * time.Second)
		}
		held := l.push(20, "{}")
		late := l.ready()
		l.await(first, "the third host is paused", isPausedOn(3))
		time.Sleep(time.Until(deadline.Add(time.Second)))
		var latest time.Time
		for _, run := range l.ReadLedger() {
			if at := time.UnixMilli(run.Start); at.After(latest) {
				latest = at
			}
			if slices.Contains(held, run.ID) {
				t.Errorf("job %s was published after the pause and ran", run.ID)
			}
		}
		t.Logf("the last job started %s after the pause", latest.Sub(pausedAt))
		if latest.After(deadline) || e2e.Processes(t, late.AdminAddr())["play"].InFlight != 0 {
			t.Errorf("a job started %s too late", latest.Sub(deadline))
		}

		l.expectText(l.call(first, "POST /processes/play/resume", "", http.StatusOK), `"scope":"all_hosts"`)
		l.AwaitSuccess(2*hostsLimit, append(ids, held...)...)
	})
}

func TestStopOfOneHostCountsThoseThatStillRun(t *testing.T) {
	t.Parallel()
	e2e.On(t, func(t *testing.T, b e2e.Broker) {
		l := newHostsLab(t, b)
		first, second := l.ready(), l.ready()
		l.await(first, "both hosts are listed", func(f fleet.Overview) bool { return len(f.Hosts) == 2 })
		l.Edit("127.0.0.1:0", first.AdminAddr())
		l.expectText(l.Command("stop", "--process=play"), "1 other host still runs it", " pause --process=play")
		second.Stop(hostsLimit)
		l.await(first, "one host is left", func(f fleet.Overview) bool { return len(f.Hosts) == 1 })
		l.expectText(l.Command("stop", "--process=play"), "no other host runs it")
	}, "RabbitMQ")
}

func TestEachResumeEndsEachPause(t *testing.T) {
	t.Parallel()
	e2e.On(t, func(t *testing.T, b e2e.Broker) {
		l := newHostsLab(t, b)
		host, console := l.ready(), l.serve()
		l.await(host, "the host is listed", func(f fleet.Overview) bool { return len(f.Hosts) == 1 })
		ways := []func(action string){
			func(action string) { l.Command(action, "--process=play") },
			func(action string) { l.Command(action, "--all-hosts", "--process=play") },
			func(action string) { l.call(host, "POST /processes/play/"+action, "", http.StatusOK) },
			func(action string) { l.call(console, "POST /processes/play/"+action, "", http.StatusOK) },
			func(action string) { l.call(console, "POST /fleet/processes/play/"+action, "", http.StatusOK) },
		}
		for _, resume := range ways {
			for _, pause := range ways {
				pause("pause")
			}
			l.await(host, "the host is paused", isPausedOn(1))
			ids := l.push(2, "{}")
			resume("resume")
			l.AwaitSuccess(hostsLimit, ids...)
		}
	}, "Redis", "RabbitMQ")
}

func TestPauseDoesNotClaimAFrozenHost(t *testing.T) {
	t.Parallel()
	e2e.On(t, func(t *testing.T, b e2e.Broker) {
		l := newHostsLab(t, b)
		first, frozen := l.ready(), l.ready()
		l.await(first, "both hosts are listed", func(f fleet.Overview) bool { return len(f.Hosts) == 2 })
		frozen.Signal(syscall.SIGSTOP)
		defer frozen.Signal(syscall.SIGCONT)
		l.expectText(l.Command("pause", "--process=play"), "1 of 1 complied; 1 host is lost")
	}, "RabbitMQ")
}

func TestPauseWithoutAStoreSaysThatItReachesOneHost(t *testing.T) {
	t.Parallel()
	e2e.On(t, func(t *testing.T, b e2e.Broker) {
		l := e2e.NewAdmin(t, b)
		cli := e2e.CLI{Lab: l, Binary: e2e.Worker}
		addr := cli.Work().AdminAddr()
		e2e.AwaitReadiness(t, addr, http.StatusOK, hostsLimit)
		l.Edit("127.0.0.1:0", addr)
		if code, _, stderr := l.Run(e2e.Worker, "pause", "--all-hosts", "--process=play"); code != 78 || !strings.Contains(stderr, "share no state store") {
			t.Errorf("pause --all-hosts: exit code %d: %s", code, stderr)
		}
		printed := cli.Command("pause", "--process=play")
		if !strings.Contains(printed, "play: paused (host at") || !strings.Contains(printed, "no other host is affected") {
			t.Errorf("pause has printed %s", printed)
		}
		id := cli.Publish()
		cli.Command("resume", "--process=play")
		l.AwaitSuccess(hostsLimit, id)
	}, "RabbitMQ")
}

func TestConcurrencyChangesWithoutARestart(t *testing.T) {
	t.Parallel()
	e2e.EachBroker(t, func(t *testing.T, b e2e.Broker) {
		l := newHostsLab(t, b)
		l.expectText(l.Command("concurrency", "set", "2", "--process=play"), "concurrency 2 on all hosts (no live host")
		host := l.ready()
		l.push(40, `{"ms":200000}`)
		expect := func(busy, slots, overrides int) {
			t.Helper()
			l.await(host, "the slots are as set", func(f fleet.Overview) bool {
				return len(f.Hosts) == 1 && f.Hosts[0].Busy == busy && f.Hosts[0].Slots == slots && len(f.Overrides) == overrides
			})
		}
		expect(2, 2, 1)
		l.call(host, "PUT /fleet/processes/play/concurrency", `{"concurrency":20}`, http.StatusOK)
		expect(20, 20, 1)
		l.Command("concurrency", "reset", "--process=play")
		expect(20, 8, 0)
	})
}

func TestFixedPrefetchCapsTheConcurrency(t *testing.T) {
	t.Parallel()
	e2e.On(t, func(t *testing.T, b e2e.Broker) {
		l := newHostsLab(t, b)
		l.FixPrefetch()
		host := l.ready()
		l.Command("concurrency", "set", "500", "--process=play")
		l.await(host, "the host has complied", complied(1))
		l.expectText(l.Command("hosts"), "1 of 1 complied; 64 slots in all")
	}, "RabbitMQ")
}

func TestPauseOutlastsAStoreThatComesBackEmpty(t *testing.T) {
	t.Parallel()
	l := newHostsLab(t, e2e.Open(t, "RabbitMQ"))
	host, console := l.ready(), l.serve()
	l.call(console, "POST /fleet/processes/play/pause", "", http.StatusOK)
	l.await(console, "the host is paused", isPausedOn(1))
	l.store.Kill()
	ids := l.push(5, "{}")
	e2e.Eventually(t, hostsLimit, "the host notices the outage", func() bool { return len(host.Entries("fleet.unavailable")) > 0 })
	if code, _, stderr := l.Run(l.Binary, "resume", "--all-hosts", "--process=play"); code != 69 {
		t.Errorf("resume during the outage: exit code %d: %s", code, stderr)
	}
	l.store.Restart()
	l.await(console, "the host and its pause are back", isPausedOn(1))
	l.ready()
	l.await(console, "a new host is paused too", isPausedOn(2))
	e2e.SameIDs(t, "runs during the pause", l.RunIDs(), nil)
	l.call(console, "POST /fleet/processes/play/resume", "", http.StatusOK)
	l.AwaitSuccess(hostsLimit, ids...)
}

func TestInvalidOverridesChangeNothing(t *testing.T) {
	t.Parallel()
	l := newRedisHostsLab(t)
	console := l.serve()
	l.call(console, "POST /fleet/processes/nobody/pause", "", http.StatusNotFound)
	l.call(console, "GET /fleet/processes/play/pause", "", http.StatusNotFound)
	for _, body := range []string{`{}`, `{"concurrency":0}`, `{"concurrency":100001}`, `{"concurrency":1.5}`, `{"concurrency":"2"}`} {
		l.expectText(l.call(console, "PUT /fleet/processes/play/concurrency", body, http.StatusUnprocessableEntity), "concurrency")
	}
	for command, cause := range map[string]string{
		"pause --all-hosts":                       "--process is missing",
		"pause --all-hosts --process=play,nobody": `"nobody"`,
		"concurrency set 0 --process=play":        "one number from 1",
		"concurrency set --process=play":          "one number from 1",
	} {
		if code, _, stderr := l.Run(l.Binary, strings.Fields(command)...); code != 2 || !strings.Contains(stderr, cause) {
			t.Errorf("%s: exit code %d: %s", command, code, stderr)
		}
	}
	if keys := e2e.Keys(t, l.store.Client(), "*overrides*"); len(keys) > 0 {
		t.Errorf("the store has %v", keys)
	}

	l.Command("concurrency", "set", "2", "--process=play")
	l.Edit("  play:\n", "  renamed:\n")
	l.expectText(l.Command("concurrency", "reset", "--process=play"), "play: no override")
}
