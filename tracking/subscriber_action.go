package tracking

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/goconsumer/consumer/internal/shared/addressbook"
)

// reach says how far the cancellation of a record goes.
type reach struct {
	// forAll is set if the request names no subscriber, and the broker can have several.
	forAll bool
	// isAwaited is set if, in addition, a known subscriber has yet to receive the current publish.
	isAwaited bool
}

// aim prepares a record for a change by a request that has named a process, or none.
func (t *Tracker) aim(n *entry, e *edit, named string) {
	if t.isSharedWith(&e.record, named) {
		e.origin = e.Process
		e.Process = named
	}
	if named == e.Process && !t.actsForAll {
		return
	}
	peers := addressbook.Locate(t, e.Process).Peers
	if peers == nil {
		return
	}
	e.reach.forAll = true
	e.reach.isAwaited = slices.ContainsFunc(peers.Subscribers(e.Process), func(name string) bool { return t.isOnItsWay(n, e, name) })
}

// isSharedWith reports whether a record is that of an earlier release for two subscribers, and shows the other one.
func (t *Tracker) isSharedWith(r *record, process string) bool {
	return process != "" && r.origin == process && t.areSubscribers(process, r.Process)
}

func (t *Tracker) areSubscribers(a, b string) bool {
	peers := addressbook.Locate(t, a).Peers
	return peers != nil && slices.Contains(peers.Subscribers(a), b)
}

// isOnItsWay reports whether a subscriber may still receive the publish that the record of another one shows.
func (t *Tracker) isOnItsWay(n *entry, e *edit, process string) bool {
	p := e.current()
	// A delayed job reaches only one subscriber. The due time of a retry follows the first attempt.
	wasDelayed := !e.RunAt.IsZero() && (len(e.Attempts) == 0 || e.RunAt.Before(e.Attempts[0].StartedAt))
	if p == nil || wasDelayed || !e.visible() || !t.areSubscribers(process, e.Process) {
		return false
	}
	hasArrived := func(other *edit) bool {
		isOwn := other.belongsTo(process) || (other.isCopy && !t.areSubscribers(process, other.Process))
		return isOwn && other.eventOf(p.identity) != nil
	}
	return !slices.ContainsFunc(n.records, hasArrived)
}

// cancelForAll extends the cancellation that is about to be made to the subscribers that have no record yet.
func (o *Options) cancelForAll(e *edit, now time.Time) {
	for i := range e.publishes {
		p := &e.publishes[i]
		// A subscriber that has run a foreign job would take the next one with its content for the cancelled one.
		isWaiting := e.reach.forAll && p.live() && !p.foreign
		isAwaited := e.reach.isAwaited && p.current
		if isWaiting || isAwaited {
			p.forAll = true
			o.cancelPublish(e, p, now)
		}
	}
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
func areOfOneEvent(records []*edit) bool {
	return len(withoutCopies(slices.Clone(records))) == 1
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
