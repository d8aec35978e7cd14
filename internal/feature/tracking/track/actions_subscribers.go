package track

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/goconsumer/consumer/internal/shared/jobrecord"
)

// aim prepares a record for a change by a request that has named a process, or none.
func (a *Actions) aim(n *jobrecord.Entry, e *jobrecord.Edit, named string) {
	if isSharedWith(a.host, &e.Record, named) {
		e.PublishedAs = e.Process
		e.Process = named
	}
	if named == e.Process && !a.actsForAll {
		return
	}
	peers := a.host.Locate(e.Process).Peers
	if peers == nil {
		return
	}
	e.CancelScope.ForAll = true
	e.CancelScope.IsAwaited = slices.ContainsFunc(peers.Subscribers(e.Process), func(name string) bool { return isOnItsWay(a.host, n, e, name) })
}

// forEachSubscriber repeats an action for each subscriber if its error says that there are several. The state of
// a job counts against the action only if that has succeeded for none.
func (a *Actions) forEachSubscriber(ctx context.Context, id string, act func(*Actions, context.Context, string) error) error {
	err := act(a, ctx, id)
	several, ok := errors.AsType[subscribersError](err)
	if !ok {
		return err
	}
	var failure, finished error
	hasActed := false
	for _, process := range several.processes {
		view := a.In(process)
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
