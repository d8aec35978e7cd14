package host

import (
	"sync"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/engineapi/eventkind"
	"github.com/goconsumer/consumer/internal/engineapi/jobrun"
)

// Totals count the work of a host on one process since the host started.
type Totals struct {
	// Settled counts the jobs that have succeeded, were discarded or are dead.
	Settled float64
	// Failures counts the failed attempts, and Deaths the last ones among them.
	Failures, Deaths float64
	// Wait is the time from due to start, and Run that in the handler.
	Wait, Run Durations
}

// Durations is a sum of times, and their number.
type Durations struct {
	Seconds float64
	Count   uint64
}

// AddOutcome counts finished attempts.
func (t *Totals) AddOutcome(outcome core.Outcome, n float64) {
	switch outcome {
	case core.OutcomeSuccess, core.OutcomeDiscarded:
		t.Settled += n
	case core.OutcomeRequeued:
		t.Failures += n
	case core.OutcomeDead:
		t.Settled += n
		t.Failures += n
		t.Deaths += n
	}
}

func (d *Durations) add(duration time.Duration) {
	d.Seconds += duration.Seconds()
	d.Count++
}

// processTotals holds a *lockedTotals for each process name.
type processTotals struct{ byName sync.Map }

type lockedTotals struct {
	sync.Mutex
	Totals
}

// lock returns the totals of a process, which the caller unlocks.
func (p *processTotals) lock(process string) *lockedTotals {
	found, exists := p.byName.Load(process)
	if !exists {
		found, _ = p.byName.LoadOrStore(process, new(lockedTotals))
	}
	totals := found.(*lockedTotals)
	totals.Lock()
	return totals
}

func (p *processTotals) listen(e *core.Event) {
	switch {
	case e.Kind == eventkind.Started && e.Wait > 0: // 0: not known
		totals := p.lock(e.Process)
		totals.Wait.add(e.Wait)
		totals.Unlock()
	case e.Kind == eventkind.Finished:
		totals := p.lock(e.Process)
		totals.AddOutcome(e.Outcome, 1)
		if e.Cost > 0 && e.Reason != jobrun.ReasonPostponed { // otherwise no handler ran
			totals.Run.add(e.Cost)
		}
		totals.Unlock()
	}
}

// Totals returns those of a process, including the work of child processes.
func (h *Host) Totals(process string) Totals {
	totals := h.totals.lock(process)
	defer totals.Unlock()
	return totals.Totals
}
