package fleet

import (
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/engineapi/eventkind"
	"github.com/goconsumer/consumer/processes"
)

const (
	// slowFailure is the run time from which a failure looks like the timeout of a call that hangs.
	slowFailure = 10 * time.Second
	// refillTime is how long a slot may stay free after a timeout, for example while its worker restarts.
	refillTime = 5 * time.Second
	// progressLifetime is how long a job counts as healthy after a new checkpoint or a further step.
	progressLifetime = config.DefaultBacklogWarning
)

// blockWatch measures for how long all slots of a process have been busy while no job has finished.
// A job that hangs until its time limit does not count as finished, because the next one takes its place.
type blockWatch struct {
	// progressed is set by the engines and cleared by observe.
	progressed atomic.Bool

	// The agent's mutex guards the other fields.
	// since is when the process became blocked. It is zero while the process is not blocked.
	since time.Time
	// fullAt is the latest time at which all slots were busy.
	fullAt  time.Time
	jobType string
}

// blockWatches has a blockWatch for each process. Its zero value is empty.
type blockWatches struct{ byProcess sync.Map }

func (all *blockWatches) of(process string) *blockWatch {
	watch, known := all.byProcess.Load(process)
	if !known {
		watch, _ = all.byProcess.LoadOrStore(process, new(blockWatch))
	}
	return watch.(*blockWatch)
}

// listen is a core.Listener.
func (w *blockWatch) listen(e *core.Event) {
	if e.Kind != eventkind.Finished || w.progressed.Load() {
		return
	}
	hasRun := e.Cost > 0 || e.Outcome == core.OutcomeSuccess
	hasHung := e.Failed() && e.Cost >= slowFailure
	if hasRun && !hasHung {
		w.progressed.Store(true)
	}
}

// observe takes a sample of the process.
func (w *blockWatch) observe(s processes.ProcessStatus, now time.Time) {
	progressed := w.progressed.Swap(false)
	if progressed || now.Sub(w.fullAt) > refillTime {
		w.since = time.Time{}
	}
	if s.Slots == 0 || s.Running < s.Slots {
		return
	}
	w.fullAt = now
	if w.since.IsZero() {
		w.since = now
	}
}

// describe adds the block to a heartbeat. longest are the jobs that have run longest.
func (w *blockWatch) describe(p *HostProcess, longest []HostJob) {
	getsFurther := func(job HostJob) bool {
		return job.ProgressSeconds > 0 && job.ProgressSeconds < progressLifetime.Seconds()
	}
	if w.since.IsZero() || slices.ContainsFunc(longest, getsFurther) {
		return
	}
	counts := map[string]int{}
	for _, job := range longest {
		counts[job.Type]++
	}
	for _, job := range longest {
		if counts[job.Type] > counts[w.jobType] {
			w.jobType = job.Type
		}
	}
	p.BlockedSeconds = w.fullAt.Sub(w.since).Round(time.Millisecond).Seconds()
	if p.BlockedSeconds > 0 {
		p.BlockedBy = w.jobType
	}
}
