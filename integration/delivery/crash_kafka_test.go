package delivery

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/goconsumer/consumer/integration/internal/e2e"
	"github.com/goconsumer/consumer/internal/testenv"
)

// TestTwoProcessesOnKafkaAreKilledAndRestartedAtWork kills one of two processes and
// restarts the other one gracefully, again and again; each has a static_id of its own.
func TestTwoProcessesOnKafkaAreKilledAndRestartedAtWork(t *testing.T) {
	testenv.Full(t)
	if !e2e.Acceptance {
		t.Parallel()
	}
	const keys, interval = 160, time.Second // interval: how old a commit may be
	n, pace := e2e.Sized(3_000, 100_000), time.Duration(e2e.Sized(2, 10))*time.Second
	b := e2e.NewKafka(t)
	b.Partitions = 8
	l := e2e.NewPlay(t, b, "1")
	l.Edit("session_timeout: 2s", "session_timeout: 6s, static_id: \"${STATIC_ID:-none}\"")
	ms := e2e.Sized(40, 15)
	keyOf := func(i int) string { return fmt.Sprint("key-", i%keys) }
	published := b.PushKeyed(t, "play", n, keyOf, func(i int) string {
		switch {
		case i%100 == 7:
			return fmt.Sprintf(`{"do":["FAIL"],"ms":%d}`, ms)
		case i%20 == 3:
			return fmt.Sprintf(`{"do":["RETRY","SUCCESS"],"ms":%d}`, ms)
		}
		return fmt.Sprintf(`{"ms":%d}`, ms)
	})
	var started []*e2e.Program
	start := func(id string) *e2e.Program {
		p := l.Start(e2e.Worker, []string{"STATIC_ID=" + id}, "run", "--process=play")
		started = append(started, p)
		return p
	}
	killed, restarted := start("one"), start("two")
	allowed := 0
	ended := func(pid int, since time.Time) (n int) {
		for _, r := range l.ReadLedger() {
			if r.PID == pid && r.Start+int64(ms) > since.UnixMilli() {
				n++
			}
		}
		return n
	}
	rounds := 0
	for ; len(l.ReadLedger()) < n*2/3; rounds++ {
		ran := len(l.ReadLedger())
		e2e.Eventually(t, time.Minute, "they are at work", func() bool { return len(l.ReadLedger()) > ran+50 })
		<-time.After(pace)
		at := time.Now()
		killed.Kill()
		allowed += 8 + ended(killed.Cmd.Process.Pid, at.Add(-interval))
		killed = start("one")
		restarted.Stop(30 * time.Second)
		restarted = start("two")
	}
	l.AwaitEmpty("play", 15*time.Minute)
	for _, p := range []*e2e.Program{killed, restarted} {
		p.Stop(30 * time.Second)
	}
	h := l.Contents("play")
	e2e.Conserve(t, published, h, l.ReadLedger)
	if h.Waiting() > 0 {
		t.Errorf("%d jobs are ready and %d delayed", len(h.Ready), len(h.Delayed))
	}
	var dead []string
	for i, id := range published {
		if i%100 == 7 {
			dead = append(dead, id)
		}
	}
	e2e.SameIDs(t, "dead letters", e2e.OnceEach(b, h.Dead), dead)

	runs := l.ReadLedger()
	late, repeats := e2e.FirstRuns(t, runs, keyOf)
	// A job that two killed processes may have had runs alone, and out of the due store.
	suspects := map[string]bool{}
	for _, p := range started {
		for _, id := range p.Logged("job.suspect") {
			suspects[id] = true
		}
	}
	late = slices.DeleteFunc(late, func(id string) bool { return suspects[id] })
	t.Logf("%d jobs, %d runs, %d kills, %d graceful restarts: %d repeats, at most %d allowed; %d suspects",
		n, len(runs), rounds, rounds, repeats, allowed, len(suspects))
	if repeats > allowed {
		t.Errorf("%d repeats, at most %d were in flight or not committed yet", repeats, allowed)
	}
	if len(late) > 0 {
		t.Errorf("%d jobs had their first run after a later one of their key, for example %s", len(late), late[0])
	}
}
