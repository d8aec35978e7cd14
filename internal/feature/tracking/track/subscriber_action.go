package track

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/goconsumer/consumer/internal/shared/jobrecord"
)

// aim prepares a record for a change by a request that has named a process, or none.
func (t *Tracker) aim(n *jobrecord.Entry, e *jobrecord.Edit, named string) {
	if t.isSharedWith(&e.Record, named) {
		e.PublishedAs = e.Process
		e.Process = named
	}
	if named == e.Process && !t.actsForAll {
		return
	}
	peers := t.locate(e.Process).Peers
	if peers == nil {
		return
	}
	e.CancelScope.ForAll = true
	e.CancelScope.IsAwaited = slices.ContainsFunc(peers.Subscribers(e.Process), func(name string) bool { return t.isOnItsWay(n, e, name) })
}

func (t *Tracker) areSubscribers(a, b string) bool {
	peers := t.locate(a).Peers
	return peers != nil && slices.Contains(peers.Subscribers(a), b)
}

// isOnItsWay reports whether a subscriber may still receive the publish that the record of another one shows.
func (t *Tracker) isOnItsWay(n *jobrecord.Entry, e *jobrecord.Edit, process string) bool {
	p := e.Current()
	// A delayed job reaches only one subscriber. The due time of a retry follows the first attempt.
	wasDelayed := !e.RunAt.IsZero() && (len(e.Attempts) == 0 || e.RunAt.Before(e.Attempts[0].StartedAt))
	if p == nil || wasDelayed || !e.Visible() || !t.areSubscribers(process, e.Process) {
		return false
	}
	hasArrived := func(other *jobrecord.Edit) bool {
		isOwn := other.BelongsTo(process) || (other.IsCopy && !t.areSubscribers(process, other.Process))
		return isOwn && other.EventOf(p.Identity) != nil
	}
	return !slices.ContainsFunc(n.Records, hasArrived)
}

// subscribersError is ErrAmbiguous for the records of one event.
type subscribersError struct {
	error
	processes []string
}

func (e subscribersError) Unwrap() error { return e.error }

// Subscribers names the processes of the records.
func (e subscribersError) Subscribers() []string { return e.processes }

// areOfOneEvent reports whether all records but one are copies.
func areOfOneEvent(records []*jobrecord.Edit) bool {
	return len(jobrecord.WithoutCopies(slices.Clone(records))) == 1
}

// forEachSubscriber repeats an action for each subscriber if its error says that there are several. The state of
// a job counts against the action only if that has succeeded for none.
func (t *Tracker) forEachSubscriber(ctx context.Context, id string, act func(*Tracker, context.Context, string) error) error {
	err := act(t, ctx, id)
	several, ok := errors.AsType[subscribersError](err)
	if !ok {
		return err
	}
	var failure, finished error
	hasActed := false
	for _, process := range several.processes {
		view := t.In(process)
		view.actsForAll = true
		err = act(view, ctx, id)
		hasActed = hasActed || err == nil
		if _, isFinished := errors.AsType[finishedError](err); isFinished {
			finished = err
		} else {
			failure = errors.Join(failure, err)
		}
	}
	if hasActed {
		return failure
	}
	return cmp.Or(failure, finished)
}

// finishedError is ErrWrongState for the cancellation of a job that has finished.
type finishedError struct{ error }

func (e finishedError) Unwrap() error { return e.error }
