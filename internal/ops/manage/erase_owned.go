package manage

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/deadletter"
	"github.com/goconsumer/consumer/internal/deadops"
	"github.com/goconsumer/consumer/internal/feature/tracking/track"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/tracking"
)

// matching is a value for deadletter.Filter.Where. An entry without a job does not match.
type matching func(*core.Job) bool

func (m matching) Match(e *deadletter.Entry) bool { return e.Record.Job != nil && m(e.Record.Job) }

// eraseOwned implements host.Erasure.EraseJobs. It finds messages and dead letters by their ids, because the jobs need
// not have records.
func (e *erasure) eraseOwned(ctx context.Context, jobs host.OwnedJobs) error {
	if e.DryRun {
		maps.Copy(e.owned, jobs.IDs)
		return nil
	}
	e.isForOwner = true
	defer func() { e.isForOwner = false }()
	isOwned := func(job *core.Job) bool { return jobs.IDs[job.ID] }
	for process, mayWait := range jobs.MayWait {
		e.processes[process] = true
		if mayWait {
			_, err := e.eraseMessages(ctx, process, time.Time{}, isOwned)
			if err != nil {
				return err
			}
		}
		err := e.eraseLetters(ctx, process, isOwned, nil)
		if isOutOfReach(err) {
			e.NoteKept("any dead letters of %s stay until they are purged: %s", process, host.Masked(err))
		} else if err != nil {
			return err
		}
	}
	return e.eraseOwnedRecords(ctx, jobs)
}

func (e *erasure) eraseOwnedRecords(ctx context.Context, owned host.OwnedJobs) error {
	jobs, untracked := JobsOf(e.deps)
	if untracked != nil {
		return nil
	}
	for ids := range slices.Chunk(slices.Sorted(maps.Keys(owned.IDs)), track.MaxSelectedIDs) {
		// A step that has changed its process has a record in each, and its id alone selects neither.
		for _, process := range append(slices.Sorted(maps.Keys(owned.MayWait)), "") {
			b := &bulk{Jobs: jobs, action: ActionRemove, erasure: e}
			err := b.run(ctx, tracking.Selection{IDs: ids, Process: process})
			if err != nil {
				return err
			}
		}
	}
	return nil
}

// eraseLetters purges dead letters at all addresses of a process. purged may be nil.
func (e *erasure) eraseLetters(ctx context.Context, name string, covers matching, purged func([]*deadletter.Entry)) error {
	process, err := e.deps.Process(name)
	if err != nil {
		return err
	}
	all, failures := allDeadLetters(ctx, e.deps, name)
	// A broker keeps the dead letters that it makes itself, and those from before the process got another store.
	external, _ := e.deps.Queues.ExternalDeadStore(process)
	if external != nil || len(all) == 0 {
		_, opener, err := host.DriverAs[deadletter.Opener](e.deps.Connections, name, "dead letters")
		var own deadletter.Store
		if err == nil {
			own, err = opener.OpenDeadLetters(ctx, e.deps.Binding(process))
		}
		if err == nil {
			all = append(all, &DeadLetters{Process: process, Store: own, deps: e.deps})
		} else if !isOutOfReach(err) {
			failures = errors.Join(failures, err)
		}
	}
	for _, letters := range all {
		_, err := letters.purge(ctx, purging{}, deadletter.Filter{Where: covers}, deadops.PurgeOptions{Purged: purged})
		failures = errors.Join(failures, err)
	}
	return failures
}
