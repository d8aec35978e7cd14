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

type changes struct{ service *host.Service }

func (c changes) answer(kind host.ChangeKind) host.Answer {
	r := &removal{service: c.service}
	switch kind {
	case host.Empty, host.Erase:
		return host.Answer{Commit: r.add, Finish: r.store}
	case host.Move:
		return host.Answer{Prepare: c.endPostponements, Commit: r.add, Finish: r.store}
	case host.Cancel, host.Retry, host.Reschedule:
		return host.Answer{Unaffected: "the old message stays at the broker, and a reader leaves out the stale ones"}
	case host.Edit, host.Replay:
		return host.Answer{Unaffected: "a job that has failed waits for no limit"}
	}
	return host.Answer{}
}

// postponedSince returns the due time of a job that the broker holds back although it is due.
func postponedSince(job *host.ChangedJob) (due time.Time, isPostponed bool) {
	now := time.Now()
	due, known := job.Old.DueAt()
	return due, known && !due.After(now) && job.Due.After(now)
}

// endPostponements makes the jobs ready that a limit of the source has held back. The target applies its own.
func (c changes) endPostponements(_ context.Context, change *host.Change) error {
	source, err := c.service.Process(change.Process)
	// A library can delay a job without rewriting its envelope.
	if err != nil || !source.HoldsJobs() || source.Library != "" {
		return err
	}
	for _, job := range change.Jobs {
		_, isPostponed := postponedSince(job)
		if isPostponed && statesItsDelay(job.Old) {
			job.Delay = 0
		}
	}
	return nil
}

// statesItsDelay reports whether a job comes from a producer that writes meta.dueAt when it delays one. A delayed job of
// any other looks postponed, and must not run early. Our producers also write the creation time in microseconds.
func statesItsDelay(job *core.Job) bool {
	due, _ := job.DueAt()
	created, _ := job.Created()
	return job.Meta.Get("dueAt") != nil || !due.Equal(created)
}

// removal tallies the postponed jobs that one operation deletes from a queue or moves away. The engines
// report those until their return time, so readers subtract this tally.
type removal struct {
	service *host.Service
	tally   tally
}

func (r *removal) add(_ context.Context, c *host.Change) error {
	if r.tally == nil {
		r.tally = tally{}
	}
	for _, job := range c.Jobs {
		due, isPostponed := postponedSince(job)
		staysPostponed := c.Target == c.Process && job.Delay > 0
		if isPostponed && !staysPostponed {
			r.tally.add(core.Waiter{Due: due}, job.Due)
		}
	}
	return nil
}

// store writes the tally. After an error, which the store logs, the jobs count until their return time.
func (r *removal) store(ctx context.Context, c *host.Change) {
	store, _, err := r.service.FleetStore()
	if err != nil || len(r.tally) == 0 {
		return
	}
	removed := r.tally.report(nil, time.Now())
	_ = store.WriteReport(ctx, removalsOf(c.Process), state.NewOwner(), removed.lifetime(), removed)
}
