package waiting

import (
	"context"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/state"
)

// removalsOf names the reports about postponed jobs that have left the queue of a process early.
func removalsOf(process string) state.Topic { return state.Topic{Kind: "removed", Name: process} }

// Removal tallies the postponed jobs that one operation deletes from a queue or moves away. The engines
// report those until their return time, so readers subtract this tally. Its zero value is empty.
type Removal struct{ tally tally }

// Add takes a job that the broker would have delivered at a time. It ignores one that is not postponed.
func (r *Removal) Add(job *core.Job, returns time.Time) {
	now := time.Now()
	due, known := job.DueAt()
	if !known || due.After(now) || !returns.After(now) {
		return
	}
	if r.tally == nil {
		r.tally = tally{}
	}
	r.tally.add(core.Waiter{Due: due}, returns)
}

// Store writes the tally, even if ctx has ended. After an error the jobs count until their return time.
func (r *Removal) Store(ctx context.Context, s *host.Service, process string) {
	store, _, err := s.FleetStore()
	if err != nil || len(r.tally) == 0 {
		return
	}
	removed := r.tally.report(nil, time.Now())
	// The store logs an error.
	_ = store.WriteReport(context.WithoutCancel(ctx), removalsOf(process), state.NewOwner(), removed.lifetime(), removed)
}
