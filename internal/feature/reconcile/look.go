package reconcile

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/feature/addresses"
	"github.com/goconsumer/consumer/internal/feature/fleet"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/shared/address"
)

const (
	// busyRest is the time between two surveys of a queue that is in use, and longRest that of a long one.
	busyRest = 15 * time.Second
	longRest = time.Minute
)

// look is one reading of all addresses of a process.
type look struct {
	began time.Time
	// isComplete means that each address was searched or idle, so messages has every job that is due.
	isComplete bool
	messages   map[string][]Message
	places     []address.Address
	settings   *config.Config

	// size counts the messages, without the delayed ones of a queue that was not searched.
	size       int64
	passedAt   time.Time
	hasBacklog bool
	// mayHoldBack means that a job which was due before passedAt may well be waiting.
	mayHoldBack bool
	// hasUnexplainedDelayed means that a queue which was not searched has more delayed messages than delayed records.
	// One can be the retry of a job whose failure was not recorded, or a job that a limit has postponed.
	hasUnexplainedDelayed bool
}

func (r *Reconciler) look(ctx context.Context, process *config.Process) (*look, error) {
	r.looking <- struct{}{}
	defer func() { <-r.looking }()
	l := &look{began: time.Now(), isComplete: true, messages: map[string][]Message{}, settings: r.service.Config()}
	l.passedAt = l.began
	previous, err := addresses.Of(ctx, r.service, process)
	if err != nil {
		return nil, err
	}
	all := roster{currentID: r.service.AddressID(process)}
	all.workers, all.seesAll = fleet.ReadWorkers(ctx, r.service)
	// The addresses are read in the direction of a move, so a job that moves meanwhile is met at its target.
	for _, old := range previous {
		l.places = append(l.places, old.Address)
		err = old.Unreachable
		if old.Queue != nil {
			err = r.lookAt(ctx, l, old.Queue, all.at(r.service, old.Queue, true))
		}
		// A broker may be shut down once it is empty.
		if err != nil && !old.WasEmpty() {
			l.doubt()
		}
	}
	l.places = append(l.places, r.service.Address(process))
	err = r.lookAt(ctx, l, process, all.at(r.service, process, false))
	if l.isComplete && r.isMoving(ctx, process.Name) {
		l.doubt()
	}
	return l, cmp.Or(err, ctx.Err())
}

// doubt notes a place that cannot be seen.
func (l *look) doubt() {
	l.isComplete = false
	l.mayHoldBack = true
	l.hasBacklog = true
}

func (r *Reconciler) lookAt(ctx context.Context, l *look, queue *config.Process, w workers) error {
	counting, cancel := context.WithTimeout(ctx, Interval)
	defer cancel()
	stats, err := r.service.InspectQueue(counting, queue)
	if err != nil && !errors.Is(err, host.ErrNoCounts) {
		return err
	}
	isDeleted := stats.Ready == nil && queue.Traits.NoCountIfMissing
	if isDeleted && w.isPrevious && valueOf(stats.Delayed) == 0 {
		return nil
	}
	l.size += valueOf(stats.Ready) + max(valueOf(stats.InFlight), w.held)
	l.passedAt = earlier(l.passedAt, r.headDue(queue, stats, w, l.began))
	l.hasBacklog = l.hasBacklog || hasBacklog(queue, stats, w)
	hidesAge := valueOf(stats.Ready) > 0 && stats.OldestSeconds == nil
	l.mayHoldBack = l.mayHoldBack || w.held > w.running || !w.seesAll || hidesAge
	if r.search(ctx, l, queue, stats) {
		l.size += valueOf(stats.Delayed)
		return nil
	}
	l.isComplete = l.isComplete && isEmpty(stats, w) && isIdle(stats, w)
	if valueOf(stats.Delayed) > 0 {
		ready := valueOf(stats.Ready)
		isRecounted := r.service.Recount(ctx, queue.Name, &stats) != nil
		l.hasUnexplainedDelayed = l.hasUnexplainedDelayed || !isRecounted || valueOf(stats.Ready) > ready
	}
	return nil
}

// rest grows with the cost of the look.
func (l *look) rest() time.Duration {
	if l.size == 0 {
		return 0
	}
	return max(busyRest, longRest*time.Duration(min(l.size, maxSearched))/maxSearched)
}

func (l *look) has(job Job) bool {
	if job.Matches == nil {
		return len(l.messages[job.ID]) > 0
	}
	for _, copies := range l.messages {
		if slices.ContainsFunc(copies, job.Matches) {
			return true
		}
	}
	return false
}

// rulesOut reports whether the look would have found a job at one of its addresses.
func (l *look) rulesOut(job Job) bool {
	mayBeDelayed := job.Address != nil && l.hasUnexplainedDelayed
	return l.isComplete && !mayBeDelayed
}

// covers reports whether the address of a job is among those of the look.
func (l *look) covers(job Job) bool {
	if job.Address == nil || slices.Contains(l.places, *job.Address) {
		return true
	}
	// Another program may have its own name for a transport. A name from this config means another server.
	_, isConfigured := host.FindEndpoint(l.settings, job.Address.Transport)
	return !isConfigured && slices.ContainsFunc(l.places, job.Address.SameQueue)
}

func (l *look) goneBefore(isOwn func(id string) bool) time.Time {
	if !l.isComplete {
		return time.Time{}
	}
	limit := l.began
	for id, copies := range l.messages {
		for _, m := range copies {
			if isOwn(id) && !m.due.After(l.began) {
				limit = earlier(limit, m.created)
			}
		}
	}
	return limit
}

func valueOf(n *int64) int64 { return *cmp.Or(n, new(int64)) }
