package keylimit

import (
	"context"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/sim"
)

func (l *lab) Recall(_ context.Context, _ *config.Process, choose func(*core.Job) (string, bool)) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.failures > 0 {
		l.failures--
		return sim.ErrInjected
	}
	var chosen []string
	for _, job := range l.postponed {
		if key, isChosen := choose(job); isChosen {
			chosen = append(chosen, key)
		}
	}
	l.recalls = append(l.recalls, strings.Join(chosen, " "))
	return nil
}

func (l *lab) postpone(tenant, jobType string) {
	job, err := core.NewJob(jobType, nil)
	testenv.Must(l.T, err)
	testenv.Must(l.T, job.Meta.Set("tenantId", tenant))
	l.mu.Lock()
	defer l.mu.Unlock()
	l.postponed = append(l.postponed, job)
}

// expectRecalls checks the recalls since its last call, after a wait.
func (l *lab) expectRecalls(after time.Duration, want ...string) {
	l.T.Helper()
	sim.Advance(after)
	l.mu.Lock()
	defer l.mu.Unlock()
	if !slices.Equal(l.recalls, want) {
		l.T.Errorf("the recalls are %q, want %q", l.recalls, want)
	}
	l.recalls = nil
}

func TestOneHostRecallsTheJobsOfARaisedKey(t *testing.T) {
	simulate(t, func(t *testing.T, l *lab) {
		l.postpone("acme", "mail")
		l.postpone("other", "mail")
		l.postpone("other", "report")
		l.set("other", Value{Concurrency: 9})
		l.startHost(sim.Program{})
		l.startHost(sim.Program{})
		l.expectRecalls(time.Minute) // A value from before the start is no raise.

		l.set("acme", Value{Concurrency: 3})
		l.expectRecalls(time.Minute, "acme")
		l.set("report", Value{Rate: 11})
		l.expectRecalls(time.Minute, "report")

		l.set("acme", Value{Concurrency: 1})
		l.set("report", Value{Rate: 20, Per: time.Hour})
		l.expectRecalls(time.Minute)
		testenv.Must(t, l.client.Reset(t.Context(), "play", "acme"))
		l.expectRecalls(time.Minute, "acme")
	})
}

func TestARecallWaitsUntilAllHostsHaveTheValue(t *testing.T) {
	simulate(t, func(t *testing.T, l *lab) {
		l.postpone("acme", "mail")
		f := l.startHost(sim.Program{})
		l.set("acme", Value{Concurrency: 3})
		f.expire()
		sim.Advance(spreadTime / 2)
		f.expire() // A further change does not cut the wait short.
		l.expectRecalls(spreadTime/2 - time.Millisecond)
		l.expectRecalls(time.Second, "acme")
	})
}

func TestAFailedRecallIsLoggedAndRepeated(t *testing.T) {
	simulate(t, func(t *testing.T, l *lab) {
		l.postpone("acme", "mail")
		l.failures = 2
		l.startHost(sim.Program{})
		l.set("acme", Value{Concurrency: 3})
		l.expectRecalls(2 * retryPause)
		l.expectRecalls(time.Minute, "acme")
		if n := l.Log.Count("limit.not_recalled", "process=play"); n != 2 {
			t.Errorf("%d warnings, want 2:\n%s", n, &l.Log)
		}
	})
}

func TestARaiseIsRecalledAfterAnOutageOfTheStore(t *testing.T) {
	simulate(t, func(t *testing.T, l *lab) {
		l.postpone("acme", "mail")
		store := l.State.Connect()
		f := l.startHost(sim.Program{State: store})
		store.Down.Store(true)
		l.set("acme", Value{Concurrency: 3})
		f.expire()
		l.expectRecalls(time.Minute)
		store.Down.Store(false)
		l.expectRecalls(time.Minute, "acme")
	})
}
