package workflow

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/engineapi/jobrun"
	"github.com/goconsumer/consumer/internal/feature/workflow/model"
	"github.com/goconsumer/consumer/internal/state"
	"github.com/goconsumer/consumer/internal/state/keeper"
)

// watchInterval is how often admitted steps are checked for the cancellation of their workflow.
const watchInterval = 500 * time.Millisecond

// runs are the admitted steps of this OS process.
type runs struct {
	mu      sync.Mutex
	byJob   map[*core.Job]*Run
	renewal *keeper.Renewal
	// stopWatching is nil unless the steps are being watched and renewed.
	stopWatching context.CancelFunc
}

func (w *Workflows) register(st model.Store, admitted []*Run) {
	w.runs.mu.Lock()
	defer w.runs.mu.Unlock()
	if w.runs.byJob == nil {
		w.runs.byJob = map[*core.Job]*Run{}
		w.runs.renewal = st.Renewal(state.RenewalInterval, w.renew)
	}
	for _, r := range admitted {
		w.runs.byJob[r.job] = r
	}
	if w.runs.stopWatching == nil && len(admitted) > 0 {
		ctx, stop := context.WithCancel(w.work.Context())
		w.runs.stopWatching = stop
		w.runs.renewal.Start()
		go w.Stores.Poll(ctx, watchInterval, nil, func() time.Duration { return w.watch(ctx) })
	}
}

func (w *Workflows) unregister(tickets []*core.Ticket) {
	w.runs.mu.Lock()
	defer w.runs.mu.Unlock()
	for _, ticket := range tickets {
		delete(w.runs.byJob, ticket.Job())
	}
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

// workflowIDOf returns "" for a run of which no step is admitted here.
func (w *Workflows) workflowIDOf(run string) string {
	w.runs.mu.Lock()
	defer w.runs.mu.Unlock()
	for job, r := range w.runs.byJob {
		if r.Run == run {
			return job.Meta.String(idMember)
		}
	}
	return ""
}

// watch cancels the admitted steps whose workflows are cancelled, and returns the time until the next look.
func (w *Workflows) watch(ctx context.Context) time.Duration {
	all := w.admitted()
	deliveries := make([]model.Delivery, len(all))
	for i, r := range all {
		deliveries[i].JobRef = r.JobRef
	}
	var cancelled []*Run
	_ = w.check(ctx, deliveries, func(position int) { cancelled = append(cancelled, all[position]) }) // The store logs its errors.
	w.runs.mu.Lock()
	defer w.runs.mu.Unlock()
	for _, r := range cancelled {
		if w.runs.byJob[r.job] == r { // otherwise its ticket may be complete
			r.cancel()
		}
	}
	if len(w.runs.byJob) == 0 {
		w.runs.renewal.Stop()
		w.runs.stopWatching()
		w.runs.stopWatching = nil
	}
	return watchInterval
}

func (w *Workflows) admitted() []*Run {
	w.runs.mu.Lock()
	defer w.runs.mu.Unlock()
	return slices.Collect(maps.Values(w.runs.byJob))
}

// renew keeps the steps of one workflow together, because they share a lock.
func (w *Workflows) renew(ctx context.Context) error {
	byWorkflow := map[string][]model.Delivery{}
	w.runs.mu.Lock()
	for _, r := range w.runs.byJob {
		byWorkflow[r.Run] = append(byWorkflow[r.Run], model.Delivery{JobRef: r.JobRef, Owner: r.owner})
	}
	w.runs.mu.Unlock()
	return state.RenewBatch(ctx, slices.Collect(maps.Values(byWorkflow)), func(ctx context.Context, part [][]model.Delivery) error {
		return w.check(ctx, slices.Concat(part...), func(int) {})
	})
}

// check calls cancelled with the position of each delivery that is cancelled, and renews those with an owner.
func (w *Workflows) check(ctx context.Context, deliveries []model.Delivery, cancelled func(position int)) error {
	st, err := w.open()
	if err != nil {
		return err
	}
	first := 0
	for part := range slices.Chunk(deliveries, model.CallSteps) {
		positions, err := st.Renew(ctx, part)
		if err != nil {
			return err
		}
		for _, position := range positions {
			cancelled(first + position)
		}
		first += len(part)
	}
	return nil
}

// cancel keeps a step from starting, or interrupts its handler.
func (r *Run) cancel() {
	r.ticket.Cancel()
	r.mu.Lock()
	ctx := r.ctx
	r.mu.Unlock()
	if ctx != nil {
		jobrun.Cancel(ctx)
	}
}
