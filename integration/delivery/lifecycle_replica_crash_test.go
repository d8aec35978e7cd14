package delivery

import (
	"math/rand/v2"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/goconsumer/consumer/integration/internal/e2e"
	"github.com/goconsumer/consumer/internal/testenv"
)

func TestReplicasKilledUnderLoadLeaveTheOthersAloneAndLoseNothing(t *testing.T) {
	testenv.Full(t)
	t.Parallel()
	e2e.On(t, replicasAreKilled, "Redis", "Kafka") // on Kafka each replica is a group member
}

func replicasAreKilled(t *testing.T, b e2e.Broker) {
	seed := uint64(time.Now().UnixNano())
	t.Logf("seed %d", seed)
	random := rand.New(rand.NewPCG(seed, 0))
	kills, perKill := e2e.Sized(5, 20), 400

	l := newIsolatedFor(t, b, "3")
	payload := func(i int) string {
		switch {
		case i%100 == 7:
			return `{"do":["FAIL"],"ms":20}`
		case i%10 == 3:
			return `{"do":["RETRY","SUCCESS"],"ms":20}`
		}
		return `{"ms":20}`
	}
	published := l.Push("play", "play.job", 0, 100, payload)
	p, addr := startIsolated(l)
	for range kills {
		before := len(l.ReadLedger()) // before the push: every kill has work of its own
		published = append(published, l.Push("play", "play.job", len(published), perKill, payload)...)
		goal := before + 1 + random.IntN(perKill/2)
		e2e.Eventually(t, 30*time.Second, "jobs run", func() bool { return len(l.ReadLedger()) >= goal })
		var pids []int
		e2e.Eventually(t, 15*time.Second, "all replicas are there", func() bool {
			pids = e2e.Processes(t, addr)["play"].PIDs
			return len(pids) == 3
		})
		victim := random.IntN(len(pids))
		if err := syscall.Kill(pids[victim], syscall.SIGKILL); err != nil {
			t.Fatal(err)
		}
		awaitDeath(t, pids[victim:victim+1], 2*time.Second)
		others := slices.Delete(slices.Clone(pids), victim, victim+1)
		runsBefore := len(l.ReadLedger())
		e2e.Eventually(t, 10*time.Second, "the others go on", func() bool {
			h := l.Contents("play")
			return len(l.ReadLedger()) > runsBefore || h.Waiting() == 0
		})
		for _, pid := range others {
			if !alive(pid) {
				t.Errorf("when %d was killed, the replica with pid %d ended as well:\n%s", pids[victim], pid, p.Stderr.Tail())
			}
		}
		e2e.Conserve(t, published, l.Contents("play"), l.ReadLedger)
	}
	l.AwaitEmpty("play", 2*time.Minute)
	e2e.Eventually(t, 15*time.Second, "the killed replicas are counted as restarts", func() bool {
		return e2e.Processes(t, addr)["play"].Restarts == kills
	})
	p.Stop(15 * time.Second)

	h := l.Contents("play")
	duplicates := e2e.Conserve(t, published, h, l.ReadLedger)
	if limit := kills * e2e.MaxInFlight; duplicates > limit {
		t.Errorf("%d duplicates after %d kills, at most %d were in flight", duplicates, kills, limit)
	}
	t.Logf("%d jobs, %d kills, %d duplicates", len(published), kills, duplicates)
	if dead := len(e2e.OnceEach(b, h.Dead)); len(h.Processing) > 0 || dead != len(published)/100 {
		t.Errorf("%d jobs in processing lists, %d dead letters, want 0 and %d", len(h.Processing), dead, len(published)/100)
	}
}

func TestAJobThatKillsItsReplicaStopsAloneAndTheHostGoesOn(t *testing.T) {
	testenv.Full(t)
	t.Parallel()
	const crashLimit = 3
	l := newIsolated(t, "2")
	published := l.Push("play", "play.job", 0, 20, func(i int) string {
		if i == 9 {
			return `{"do":["KILL"]}`
		}
		return `{"ms":300}`
	})
	p, addr := startIsolated(l)
	e2e.Eventually(t, 2*time.Minute, "19 innocents succeeded and the killer is a dead letter", func() bool {
		return len(e2e.Results(l.ReadLedger(), "SUCCESS")) == 19 && len(l.Contents("play").Dead) == 1
	})
	l.AwaitEmpty("play", 10*time.Second)
	restarts := e2e.Processes(t, addr)["play"].Restarts
	p.Stop(10 * time.Second)
	e2e.SameIDs(t, "dead letters", l.Contents("play").Dead, published[9:10])
	if reason := l.Broker.DeadLetters(t, "play")[0].Reason; reason != "crashed" {
		t.Errorf("the killer's dead letter has reason %q", reason)
	}
	if runs := e2e.Results(l.ReadLedger(), "KILL")[published[9]]; runs > crashLimit+3 || restarts != runs {
		t.Errorf("the killer ran %d times (at most %d are allowed), its replicas were restarted %d times", runs, crashLimit+3, restarts)
	}
}

func TestAJobPastTheMemoryLimitTakesDownOnlyItsOwnReplica(t *testing.T) {
	testenv.Full(t)
	t.Parallel()
	for name, c := range map[string]struct{ limit, hoard, says string }{
		"2 GB at once":     {"512MiB", `{"do":["HOARD"],"mb":2048}`, "memory_limit of 512 MiB"},
		"little by little": {"128MiB", `{"do":["HOARD"]}`, "memory_limit of 128 MiB"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			l := newIsolated(t, "2", "memory_limit: "+c.limit)
			p, addr := startIsolated(l)
			before := e2e.Processes(t, addr)["play"].PIDs
			ids := l.Push("play", "play.job", 0, 1, func(int) string { return c.hoard })
			var after []int
			e2e.Eventually(t, 20*time.Second, "its replica has ended", func() bool {
				after = e2e.Processes(t, addr)["play"].PIDs
				return e2e.Processes(t, addr)["play"].Restarts >= 1
			})
			if !slices.ContainsFunc(before, func(pid int) bool { return slices.Contains(after, pid) }) {
				t.Errorf("replicas before %v, after %v: none stayed", before, after)
			}
			ids = append(ids, l.Push("play", "play.job", len(ids), 100, func(int) string { return `{"ms":5}` })...)
			e2e.Eventually(t, time.Minute, "everything else has run and the hoarder is a dead letter", func() bool {
				return len(e2e.Results(l.ReadLedger(), "SUCCESS")) == 100 && len(l.Contents("play").Dead) == 1
			})
			l.AwaitEmpty("play", 20*time.Second)
			p.Stop(15 * time.Second)
			e2e.SameIDs(t, "dead letters", l.Contents("play").Dead, ids[:1])
			if !strings.Contains(p.Stderr.String(), c.says) {
				t.Errorf("the log does not say %q:\n%s", c.says, p.Stderr.Tail())
			}
		})
	}
}

func TestAReplicaThatCrashesWithoutAJobStopsItsProcess(t *testing.T) {
	testenv.Full(t)
	t.Parallel()
	l := newIsolated(t, "1", "restart: {initial: 1ms, max: 10ms, limit: 2}")
	p, addr := startIsolated(l)
	killed := 0
	for range 3 {
		var pids []int
		e2e.Eventually(t, 10*time.Second, "another replica is ready", func() bool {
			h := e2e.Processes(t, addr)["play"]
			pids = h.PIDs
			return h.Ready && len(pids) == 1 && pids[0] != killed
		})
		killed = pids[0]
		if err := syscall.Kill(pids[0], syscall.SIGKILL); err != nil {
			t.Fatal(err)
		}
		awaitDeath(t, pids, 2*time.Second)
	}
	if code := p.Wait(10 * time.Second); code != 1 || !strings.Contains(p.Stderr.String(), "3 crashes in a row") {
		t.Errorf("exit code %d:\n%s", code, p.Stderr.Tail())
	}
}
