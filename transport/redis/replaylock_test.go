package redis

import (
	"context"
	"sync"
	"testing"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/deadletter"
	"github.com/goconsumer/consumer/internal/deadops"
	"github.com/goconsumer/consumer/internal/testenv"
)

// slowTarget counts replayed jobs and blocks the first publish until resume closes.
type slowTarget struct {
	mu      sync.Mutex
	seen    map[string]int
	first   sync.Once
	reached chan struct{}
	resume  chan struct{}
}

func (s *slowTarget) Publish(_ context.Context, msgs []core.Message) []error {
	s.first.Do(func() {
		close(s.reached)
		<-s.resume
	})
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, m := range msgs {
		s.seen[m.ID]++
	}
	return nil
}

func TestTwoReplaysAtOnceReplayEachJobOnce(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	s, _ := w.open(quick)
	w.push(jobs(50)...)
	var batch []core.Settlement
	for _, d := range w.receive(s, 50) {
		batch = append(batch, core.Settlement{D: d, Verdict: core.VerdictDead, Dead: deadRecord(t, d)})
	}
	for _, err := range w.settle(s, batch...) {
		if err != nil {
			t.Fatal(err)
		}
	}
	target := &slowTarget{seen: map[string]int{}, reached: make(chan struct{}), resume: make(chan struct{})}
	replay := func() error {
		store, err := w.driver(quick).OpenDeadLetters(t.Context(), binding())
		if err == nil {
			_, err = deadops.Replay(t.Context(), store, target, deadletter.Filter{}, deadops.ReplayOptions{})
		}
		return err
	}
	results := make(chan error, 2)
	go func() { results <- replay() }()
	<-target.reached
	w.raw.ConfigResetStat(t.Context())
	go func() { results <- replay() }()
	w.eventually("the second replay asks for the lock", func() bool {
		return contains(w.raw.Info(t.Context(), "commandstats").Val(), "cmdstat_set:")
	})
	close(target.resume)
	for range 2 {
		if err := <-results; err != nil {
			t.Error(err)
		}
	}
	for id, n := range target.seen {
		if n != 1 {
			t.Errorf("job %s was replayed %d times", id, n)
		}
	}
	if len(target.seen) != 50 || len(w.list(w.keys.Dead)) != 0 || w.raw.Exists(t.Context(), w.keys.Dead+":replay").Val() != 0 {
		t.Errorf("%d jobs were replayed, dead letters left: %d", len(target.seen), len(w.list(w.keys.Dead)))
	}
}

func TestAReplayGivesUpWhileAnotherRuns(t *testing.T) {
	testenv.Full(t)
	t.Parallel()
	w := newFixture(t)
	lock := w.keys.Dead + ":replay"
	w.raw.Set(t.Context(), lock, "another", time.Minute)
	store, err := w.driver(quick).OpenDeadLetters(t.Context(), binding())
	if err != nil {
		t.Fatal(err)
	}
	_, err = deadops.Replay(t.Context(), store, &slowTarget{}, deadletter.Filter{}, deadops.ReplayOptions{})
	if err == nil || !contains(err.Error(), "another replay") {
		t.Fatalf("replay: %v", err)
	}
	if w.raw.Get(t.Context(), lock).Val() != "another" {
		t.Error("the other's lock was taken")
	}
}
