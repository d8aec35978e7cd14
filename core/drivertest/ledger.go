package drivertest

import (
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/engineapi/eventkind"
)

// run is one execution of a handler.
type run struct {
	id      string
	attempt int
	start   time.Time
	end     time.Time
	success bool // returned nil without being cancelled
}

// ledger records handler runs and engine events, so that assertions do not depend on the
// driver's own accounting.
type ledger struct {
	mu       sync.Mutex
	sent     []string
	runs     []run
	running  int
	peak     int // the highest value that running has had
	outcomes map[string][]core.Outcome
	events   []core.EventKind
	changed  chan struct{} // closed and replaced at every change
}

func newLedger() *ledger {
	return &ledger{outcomes: map[string][]core.Outcome{}, changed: make(chan struct{})}
}

func (l *ledger) change(f func()) {
	l.mu.Lock()
	defer l.mu.Unlock()
	f()
	close(l.changed)
	l.changed = make(chan struct{})
}

func (l *ledger) published(id string) {
	if id != "" {
		l.change(func() { l.sent = append(l.sent, id) })
	}
}

// begin records the start of a run and returns a function that records its end.
func (l *ledger) begin(j *core.Job) (end func(success bool)) {
	var at int
	l.change(func() {
		at = len(l.runs)
		l.runs = append(l.runs, run{id: j.ID, attempt: j.Attempt, start: time.Now()})
		l.running++
		l.peak = max(l.peak, l.running)
	})
	return func(success bool) {
		l.change(func() {
			l.runs[at].end = time.Now()
			l.runs[at].success = success
			l.running--
		})
	}
}

// listen is a core.Listener.
func (l *ledger) listen(ev *core.Event) {
	l.change(func() {
		l.events = append(l.events, ev.Kind)
		if ev.Kind == eventkind.Finished {
			id := ""
			if ev.Job != nil {
				id = ev.Job.ID
			}
			l.outcomes[id] = append(l.outcomes[id], ev.Outcome)
		}
	})
}

// runsOf lists the executions of one job, or of all for "".
func (l *ledger) runsOf(id string) []run {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(l.runs), func(r run) bool { return id != "" && r.id != id })
}

func (l *ledger) outcomesOf(id string) []core.Outcome {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Clone(l.outcomes[id])
}

func (l *ledger) count(kind core.EventKind) int {
	l.mu.Lock()
	defer l.mu.Unlock()
	n := 0
	for _, k := range l.events {
		if k == kind {
			n++
		}
	}
	return n
}

// terminal reports whether o removes the job from the broker. Dead letters stay there.
func terminal(o core.Outcome) bool { return o == core.OutcomeSuccess || o == core.OutcomeDiscarded }

// unfinished returns the IDs of published jobs with neither a terminal outcome nor a
// successful run. Runs count because a crash between a settlement and its reply emits no
// event.
func (l *ledger) unfinished() []string {
	l.mu.Lock()
	defer l.mu.Unlock()
	open := map[string]bool{}
	for _, id := range l.sent {
		open[id] = !slices.ContainsFunc(l.outcomes[id], terminal)
	}
	for _, r := range l.runs {
		if r.success {
			open[r.id] = false
		}
	}
	maps.DeleteFunc(open, func(_ string, is bool) bool { return !is })
	return slices.Sorted(maps.Keys(open))
}

// awaitLedger waits for a condition on the ledger.
func (k *kit) awaitLedger(what string, within time.Duration, holds func(l *ledger) bool) {
	k.Helper()
	limit := time.NewTimer(within)
	defer limit.Stop()
	for {
		k.ledger.mu.Lock()
		changed := k.ledger.changed
		k.ledger.mu.Unlock()
		if holds(k.ledger) {
			return
		}
		select {
		case <-changed:
		case <-limit.C:
			k.Fatalf("timed out after %v waiting for: %s (unfinished: %v)", within, what, k.ledger.unfinished())
		}
	}
}

// awaitOutcomes waits until a job has had exactly these outcomes.
func (k *kit) awaitOutcomes(id string, want ...core.Outcome) {
	k.Helper()
	k.awaitLedger("outcomes of "+id, k.limits.Patience, func(l *ledger) bool { return len(l.outcomesOf(id)) >= len(want) })
	if got := k.ledger.outcomesOf(id); !sameOutcomes(got, want) {
		k.Errorf("job %s had outcomes %v, want %v", id, got, want)
	}
}

// sameOutcomes ignores order: without atomic settlement, a retry can finish before the
// original's acknowledgement is reported.
func sameOutcomes(got, want []core.Outcome) bool {
	return slices.Equal(slices.Sorted(slices.Values(got)), slices.Sorted(slices.Values(want)))
}

// awaitFinished waits until every published job succeeded or was discarded.
func (k *kit) awaitFinished(within time.Duration) {
	k.Helper()
	k.awaitLedger("every job is finished", within, func(l *ledger) bool { return len(l.unfinished()) == 0 })
}

func (l *ledger) peakConcurrency() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.peak
}
