package manage

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/backoff"
	"github.com/goconsumer/consumer/internal/base/wait"
	"github.com/goconsumer/consumer/internal/feature/tracking/track"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/shared/setuperr"
	"github.com/goconsumer/consumer/tracking"
)

// dropTime is how long an erasure waits for workers to drop the cancelled jobs that they hold.
const dropTime = 3 * time.Second

// erasure deletes the copies of jobs, and notes those that it cannot delete.
type erasure struct {
	*host.Erasure
	deps *Deps
	// processes has the names of those whose jobs were removed.
	processes map[string]bool
	// undeletable has the latest due time of each process whose broker cannot delete a message.
	undeletable map[string]time.Time
	// isForOwner is set while the jobs go together with what they belong to, so that nothing says that this stays.
	isForOwner bool
	// owned has the ids of such jobs in a dry run, which must not count them again.
	owned map[string]bool
}

func newErasure(deps *Deps) *erasure {
	e := &erasure{deps: deps, processes: map[string]bool{}, undeletable: map[string]time.Time{}, owned: map[string]bool{}}
	e.Erasure = &host.Erasure{EraseJobs: e.eraseOwned}
	return e
}

// recordedChange is the erasure of jobs whose records go last.
func (e *erasure) recordedChange(place host.Place, process string) host.Change {
	change := host.Change{Kind: host.Erase, Place: place, Process: process, KeepsRecords: true}
	if !e.isForOwner {
		change.Erasure = e.Erasure
	}
	return change
}

// remove erases tracked jobs, apart from their dead letters. The records go last, because a repeat finds
// the jobs by them. It returns one error per job, and the error of a store or broker.
func (e *erasure) remove(ctx context.Context, tracker *track.Tracker, refs []track.Ref) ([]error, error) {
	failAll := func(err error) ([]error, error) { return slices.Repeat([]error{err}, len(refs)), err }
	removal, err := tracker.Actions.BeginRemoval(ctx, refs)
	if err == nil {
		err = newLibraryJobs(e.deps, tracker, refs...).cancelRecords(ctx)
	}
	if err != nil {
		return failAll(err)
	}
	var cleared []string
	for process, due := range removal.Queued() {
		isClear, err := e.eraseMessages(ctx, process, due, func(job *core.Job) bool { return removal.Covers(process, job) })
		if err != nil {
			return failAll(fmt.Errorf("the jobs are cancelled, but repeat this to erase their messages: %w", err))
		}
		if isClear {
			cleared = append(cleared, process)
		}
	}
	err = e.eraseTraces(ctx, removal, refs)
	if isOutOfReach(err) {
		e.NoteKept("the state store may keep checkpoints for 7 days: %s", host.Masked(err))
	} else if err != nil {
		return failAll(err)
	}
	for _, ref := range refs {
		e.noteRemoved(ref)
	}
	errs, err := removal.Finish(ctx, cleared...)
	removed := newLibraryJobs(e.deps, tracker)
	for i, ref := range refs {
		if errs[i] == nil {
			removed.add(ref)
		}
	}
	libraryErr := removed.deleteRecords(ctx)
	if libraryErr != nil {
		return failAll(libraryErr)
	}
	return errs, err
}

// isOutOfReach reports whether this program lacks the config or the permission for a call, so that a repeat
// would not help. It can still remove a record.
func isOutOfReach(err error) bool {
	return setuperr.Is(err) || errors.Is(err, errors.ErrUnsupported) || errors.Is(err, host.ErrUnknownProcess) || errors.Is(err, host.ErrEmbedded)
}

// eraseMessages deletes the messages of cancelled jobs from a queue, and reports whether none is left.
func (e *erasure) eraseMessages(ctx context.Context, name string, due time.Time, covers func(*core.Job) bool) (isClear bool, _ error) {
	held, err := sweep{deps: e.deps, change: e.recordedChange(host.InQueue, name), covers: covers}.untilDropped(ctx)
	switch {
	case isOutOfReach(err):
		if !due.Before(e.undeletable[name]) {
			e.undeletable[name] = due
		}
		if !errors.Is(err, errors.ErrUnsupported) {
			// The removal of one job in Go or over REST has no report for the note.
			e.deps.Logger().Warn("tracking.message_not_erased", "process", name, "error", host.Masked(err))
			e.NoteKept("the messages of %s cannot be erased: %s", name, host.Masked(err))
		}
		return false, nil
	case held:
		e.noteHeld(name)
	}
	return !held, err
}

// untilDropped repeats a sweep until no worker holds one of the jobs, or dropTime is over.
func (s sweep) untilDropped(ctx context.Context) (held bool, err error) {
	pauses := backoff.Policy{First: 100 * time.Millisecond, Limit: time.Second}
	deadline := time.Now().Add(dropTime)
	for round := 1; ; round++ {
		isLast := time.Now().After(deadline)
		held, err = s.run(ctx)
		if err != nil || !held || isLast {
			return held, err
		}
		if !wait.Sleep(ctx, pauses.Step(round)) {
			return held, ctx.Err()
		}
	}
}

// eraseTraces lets the features delete what they have for some records. Only the jobs that have started are read in
// full. That includes those that have succeeded, because a worker may have crashed before it had cleaned up.
func (e *erasure) eraseTraces(ctx context.Context, removal *track.Removal, refs []track.Ref) error {
	byProcess := map[string][]*host.ChangedJob{}
	for _, ref := range refs {
		byProcess[ref.Process] = append(byProcess[ref.Process], &host.ChangedJob{Old: &core.Job{ID: ref.ID}})
	}
	err := e.announceRecords(ctx, byProcess)
	if err != nil {
		return err
	}
	return removal.EachStarted(ctx, func(records []tracking.Job) error {
		clear(byProcess)
		for _, record := range records {
			envelope, unreadable := envelopeOf(record)
			if unreadable != nil {
				continue
			}
			job := &host.ChangedJob{Old: envelope, HasLostRun: true}
			if record.State == tracking.StateDead {
				job.Failure = record.Error
			}
			byProcess[record.Process] = append(byProcess[record.Process], job)
		}
		return e.announceRecords(ctx, byProcess)
	})
}

func (e *erasure) announceRecords(ctx context.Context, byProcess map[string][]*host.ChangedJob) (failures error) {
	for process, jobs := range byProcess {
		err := e.deps.Features.Change(ctx, e.recordedChange(host.InRecords, process), func(path *host.Path) error { return path.Begin(ctx, jobs) })
		failures = errors.Join(failures, err)
	}
	return failures
}
