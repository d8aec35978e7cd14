package workflow

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/goconsumer/consumer/core"
)

// interruptInterval is how often running handlers are checked for the cancellation of their workflow.
const interruptInterval = 500 * time.Millisecond

// runs are the admitted steps of this OS process.
type runs struct {
	mu       sync.Mutex
	byJob    map[*core.Job]*Run
	watching bool // a call of interrupt is due
}

func (w *Workflows) register(admitted []*Run) {
	w.runs.mu.Lock()
	defer w.runs.mu.Unlock()
	if w.runs.byJob == nil {
		w.runs.byJob = map[*core.Job]*Run{}
	}
	for _, r := range admitted {
		r.admitted, w.runs.byJob[r.job] = true, r
	}
	w.watchLocked()
}

// unregister returns the runs that were registered.
func (w *Workflows) unregister(tickets []*core.Ticket) (removed []*Run) {
	w.runs.mu.Lock()
	defer w.runs.mu.Unlock()
	for _, ticket := range tickets {
		if r := w.runs.byJob[ticket.Job()]; r != nil {
			r.admitted, removed = false, append(removed, r)
			delete(w.runs.byJob, r.job)
		}
	}
	return removed
}

// registered returns the run that ctx's handler is for, or nil.
func (w *Workflows) registered(ctx context.Context, job *core.Job) *Run {
	if !IsStepID(job.ID) {
		return nil
	}
	delivered := core.DeliveredJob(ctx)
	w.runs.mu.Lock()
	defer w.runs.mu.Unlock()
	return w.runs.byJob[delivered]
}

func (w *Workflows) watchLocked() {
	if !w.runs.watching && len(w.runs.byJob) > 0 {
		w.runs.watching = true
		time.AfterFunc(interruptInterval, func() { w.spawn(w.interrupt) })
	}
}

// interrupt cancels the handlers of the steps that are cancelled.
func (w *Workflows) interrupt() {
	w.runs.mu.Lock()
	all := slices.Collect(maps.Values(w.runs.byJob))
	w.runs.mu.Unlock()
	for part := range slices.Chunk(all, callSteps) {
		var args []string
		for _, r := range part {
			args = append(args, r.run, r.index)
		}
		e, err := w.change(w.ctx, interruptsScript, args...)
		if err != nil {
			break
		}
		for _, stopped := range e.refusals {
			part[number(stopped.position)].cancel()
		}
	}
	w.runs.mu.Lock()
	defer w.runs.mu.Unlock()
	w.runs.watching = false
	w.watchLocked()
}

func (r *Run) cancel() {
	r.mu.Lock()
	ctx := r.ctx
	r.mu.Unlock()
	if ctx != nil {
		core.Cancel(ctx)
	}
}
