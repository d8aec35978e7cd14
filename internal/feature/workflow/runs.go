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
	*source

	mu      sync.Mutex
	byJob   map[*core.Job]*Run
	renewal *keeper.Renewal
	// stopWatching is nil unless the steps are being watched and renewed.
	stopWatching context.CancelFunc
}

func (rs *runs) register(st model.Store, admitted []*Run) {
	rs.mu.Lock()
	defer rs.mu.Unlock()
	if rs.byJob == nil {
		rs.byJob = map[*core.Job]*Run{}
		rs.renewal = st.Renewal(state.RenewalInterval, rs.renew)
	}
	for _, r := range admitted {
		rs.byJob[r.job] = r
	}
	if rs.stopWatching == nil && len(admitted) > 0 {
		ctx, stop := context.WithCancel(rs.work.Context())
		rs.stopWatching = stop
		rs.renewal.Start()
		go rs.Stores.Poll(ctx, watchInterval, nil, func() time.Duration { return rs.watch(ctx) })
	}
}

func (rs *runs) unregister(tickets []*core.Ticket) {
	rs.mu.Lock()
	defer rs.mu.Unlock()
	for _, ticket := range tickets {
		delete(rs.byJob, ticket.Job())
	}
}

// registered returns the run that ctx's handler is for, or nil.
func (rs *runs) registered(ctx context.Context, job *core.Job) *Run {
	if !IsStepID(job.ID) {
		return nil
	}
	delivered := core.DeliveredJob(ctx)
	rs.mu.Lock()
	defer rs.mu.Unlock()
	return rs.byJob[delivered]
}

// workflowIDOf returns "" for a run of which no step is admitted here.
func (rs *runs) workflowIDOf(run string) string {
	rs.mu.Lock()
	defer rs.mu.Unlock()
	for job, r := range rs.byJob {
		if r.Run == run {
			return job.Meta.String(idMember)
		}
	}
	return ""
}

// watch cancels the admitted steps whose workflows are cancelled, and returns the time until the next look.
func (rs *runs) watch(ctx context.Context) time.Duration {
	all := rs.admitted()
	deliveries := make([]model.Delivery, len(all))
	for i, r := range all {
		deliveries[i].JobRef = r.JobRef
	}
	var cancelled []*Run
	_ = rs.check(ctx, deliveries, func(position int) { cancelled = append(cancelled, all[position]) }) // The store logs its errors.
	rs.mu.Lock()
	defer rs.mu.Unlock()
	for _, r := range cancelled {
		if rs.byJob[r.job] == r { // otherwise its ticket may be complete
			r.cancel()
		}
	}
	if len(rs.byJob) == 0 {
		rs.renewal.Stop()
		rs.stopWatching()
		rs.stopWatching = nil
	}
	return watchInterval
}

func (rs *runs) admitted() []*Run {
	rs.mu.Lock()
	defer rs.mu.Unlock()
	return slices.Collect(maps.Values(rs.byJob))
}

// renew keeps the steps of one workflow together, because they share a lock.
func (rs *runs) renew(ctx context.Context) error {
	byWorkflow := map[string][]model.Delivery{}
	rs.mu.Lock()
	for _, r := range rs.byJob {
		byWorkflow[r.Run] = append(byWorkflow[r.Run], model.Delivery{JobRef: r.JobRef, Owner: r.owner})
	}
	rs.mu.Unlock()
	return state.RenewBatch(ctx, slices.Collect(maps.Values(byWorkflow)), func(ctx context.Context, part [][]model.Delivery) error {
		return rs.check(ctx, slices.Concat(part...), func(int) {})
	})
}

// check calls cancelled with the position of each delivery that is cancelled, and renews those with an owner.
func (rs *runs) check(ctx context.Context, deliveries []model.Delivery, cancelled func(position int)) error {
	st, err := rs.open()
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
