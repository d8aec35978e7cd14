package track

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/wait"
	"github.com/goconsumer/consumer/internal/shared/jobrecord"
	"github.com/goconsumer/consumer/tracking"
)

// A worker records a start in the background, so a record that has been locked may belong to a running job. A job
// that is fetched after the lock is held back at its admission. That leaves those which workers hold already: the broker
// names them, and each worker then reports the start, or promises to ask the store before it starts the job.
const (
	// reasonBeingChanged is the Reason by which a worker makes that promise.
	reasonBeingChanged = "being changed"
	// promiseWait is how long Actions.Lock waits for it.
	promiseWait = 8 * watchInterval
	// startLag stands in if the broker cannot name the jobs. The engine allows 200 ms from an admission to the
	// start, whose update then waits for up to briefMergeDelay and three times writeDelay.
	startLag = 500 * time.Millisecond
)

// lockedRecords are records as they are after their locks, by key.
type lockedRecords struct {
	loaded map[string]*jobrecord.Record
	// unanswered has the jobs whose workers have reported neither a start nor a promise.
	unanswered []*jobrecord.Edit
}

// loadLocked reads the records that are not nil again, once they show every run that their locks came too late for.
// writeTime is how long the locks took to write.
func (a *Actions) loadLocked(ctx context.Context, olds []*jobrecord.Edit, writeTime time.Duration) (l lockedRecords, err error) {
	// A worker's report follows its lookup and the write in progress.
	reportTime := 3 * writeTime
	var keys []string
	var due []*jobrecord.Edit
	for _, old := range olds {
		if old == nil {
			continue
		}
		keys = append(keys, old.Key())
		isDue := !old.IsDelayed() || time.Until(old.RunAt) < maxClockLead
		if isDue && !old.State.Finished() {
			due = append(due, old)
		}
	}
	l.unanswered, err = a.heldByWorkers(ctx, due, startLag+reportTime)
	for deadline := time.Now().Add(promiseWait + reportTime); err == nil; {
		isLast := time.Now().After(deadline)
		if isLast { // A worker does not answer for a job that it was just returning to the broker.
			l.unanswered, err = a.heldByWorkers(ctx, l.unanswered, startLag+reportTime)
		}
		if err == nil {
			l.loaded, err = a.store.loadKeys(ctx, keys)
		}
		l.unanswered = slices.DeleteFunc(l.unanswered, l.hasAnswer)
		if len(l.unanswered) == 0 || isLast || !wait.Sleep(ctx, heldRetry) {
			break
		}
	}
	return l, err
}

// heldByWorkers returns those of some jobs that have left their queues. For those of a broker that cannot tell, it waits for lag instead.
func (a *Actions) heldByWorkers(ctx context.Context, due []*jobrecord.Edit, lag time.Duration) (held []*jobrecord.Edit, _ error) {
	byProcess := map[string][]*jobrecord.Edit{}
	for _, e := range due {
		byProcess[e.Process] = append(byProcess[e.Process], e)
	}
	mayBeStarting := false
	for process, jobs := range byProcess {
		ids, err := a.host.HeldIDs(ctx, process)
		if errors.Is(err, errors.ErrUnsupported) {
			mayBeStarting = true
		} else if err != nil {
			return nil, err
		}
		held = append(held, slices.DeleteFunc(jobs, func(e *jobrecord.Edit) bool { return !ids[e.ID] })...)
	}
	if mayBeStarting && !wait.Sleep(ctx, lag) {
		return nil, ctx.Err()
	}
	return held, nil
}

func (l lockedRecords) hasAnswer(old *jobrecord.Edit) bool {
	now := l.loaded[old.Key()]
	if now == nil || now.State.Finished() || !now.StartedAt.Equal(old.StartedAt) {
		return true
	}
	return now.Reason == reasonBeingChanged && !now.StepAt.Equal(old.StepAt)
}

// unstartedJob returns the envelope of a job, unless it has started or ended since old was read, or may have.
func (l lockedRecords) unstartedJob(old *jobrecord.Edit) (*core.Job, error) {
	loaded := l.loaded[old.Key()]
	job, err := jobFrom(&old.Record, loaded)
	switch {
	case err != nil:
		return nil, err
	case !loaded.StartedAt.Equal(old.StartedAt):
		return nil, fmt.Errorf("%w: job %q has just started", tracking.ErrWrongState, old.ID)
	case loaded.State == jobrecord.StateActive, loaded.State.Finished() != old.State.Finished():
		return nil, wrongState(loaded)
	case slices.Contains(l.unanswered, old):
		return nil, fmt.Errorf("%w: a worker has taken job %q, and may have started it", tracking.ErrWrongState, old.ID)
	}
	return job, nil
}
