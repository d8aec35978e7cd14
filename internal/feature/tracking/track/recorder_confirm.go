package track

import (
	"context"
	"errors"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/wait"
	"github.com/goconsumer/consumer/internal/engineapi/jobrun"
	"github.com/goconsumer/consumer/internal/shared/jobrecord"
	"github.com/goconsumer/consumer/internal/shared/jobresult"
)

// A handler that calls jobrun.FinishInTx expects its job to commit once. An operator can break that, because the start of
// a run reaches the store late:
//
//  1. A worker starts the job, and buffers the start.
//  2. An operator reschedules it. The record still says that it waits, so the job is published again.
//  3. Both runs commit.
//
// So such a run is confirmed before it may commit: the worker writes the start, and then reads the record. If the
// operator's lock comes after that write, it finds the job active and is refused. If it came before, the read shows
// the lock or the cancellation that follows it, and the run gives way.
//
// Nothing says in advance which handlers call FinishInTx. The first such run of a process is confirmed inside its
// transaction, and all later runs before their handlers start.

const (
	confirmTimeout = 2 * time.Second
	// confirmInTxTimeout is short, because open transactions can hold all connections of a pooler.
	confirmInTxTimeout = 500 * time.Millisecond
	// unconfirmedDelay postpones a job whose run cannot be confirmed.
	unconfirmedDelay = time.Second
	lockPollInterval = 20 * time.Millisecond
)

var (
	errBeingReplaced = errors.New("the job is being republished")
	errExpired       = errors.New("the deadline has passed")
)

// ConfirmRun is called by jobrun.FinishInTx, inside the handler's transaction. An error keeps that from committing.
func (r *run) ConfirmRun(ctx context.Context) error {
	r.hooks.finishesInTx.Store(true)
	r.recorder.mu.Lock()
	cancelled, confirmed := r.cancelled, r.confirmed
	r.recorder.mu.Unlock()
	switch {
	case cancelled:
		return jobrun.ErrCancelled
	case confirmed:
		return nil
	}
	return r.confirm(ctx, confirmInTxTimeout)
}

// confirmBeforeHandler may wait for the store beyond the job's deadline. The engine then discards the job at its next delivery.
func (r *run) confirmBeforeHandler(ctx context.Context, job *core.Job) error {
	if err := r.confirm(ctx, confirmTimeout); err != nil {
		return err
	}
	deadline, expires := job.Meta.Deadline()
	if expires && time.Now().After(deadline) {
		return jobresult.Postpone(0, errExpired)
	}
	return nil
}

// confirm returns nil if the run may commit. Otherwise its error cancels or postpones the job.
func (r *run) confirm(ctx context.Context, timeout time.Duration) error {
	rec := r.recorder
	if !r.hooks.skipsConfirmations() {
		entry, err := rec.writeAndRead(ctx, r.Job.ID, timeout)
		if err != nil {
			return jobresult.Postpone(unconfirmedDelay, err)
		}
		// This sets r.cancelled if the record has a cancellation.
		rec.applyMarkers(map[string]*jobrecord.Marker{r.Job.ID: entry.Marker()}, []*run{r})
		if entry.IsLocked(time.Now()) {
			return jobresult.Postpone(unconfirmedDelay, errBeingReplaced)
		}
	}
	rec.mu.Lock()
	defer rec.mu.Unlock()
	if r.cancelled {
		return jobrun.ErrCancelled
	}
	r.confirmed = true
	return nil
}

// skipsConfirmations reports whether jobs run unchecked: under OutageRun, once lookups or writes have failed for outageWait.
func (h *hooks) skipsConfirmations() bool {
	return h.skipsLookups() || (!h.required && h.recorder.health.writes.Outage() >= outageWait)
}

// writeAndRead stores the buffered updates, which include the run's start, and then reads the entry of its id.
//
// It waits within the timeout for a lock to end. The run may be that of the replacement, which often starts a moment
// before its publisher unlocks the job, and need not be postponed for that.
func (rec *Recorder) writeAndRead(ctx context.Context, id string, timeout time.Duration) (*jobrecord.Entry, error) {
	ctx, cancel := context.WithTimeout(ctx, rec.health.allowForLatency(timeout))
	defer cancel()
	if err := rec.Flush(ctx); err != nil {
		return nil, err
	}
	entry, err := rec.store.read(ctx, id)
	if err != nil {
		return nil, storeError(err)
	}
	for entry.IsLocked(time.Now()) && wait.Sleep(ctx, lockPollInterval) {
		later, err := rec.store.read(ctx, id)
		if err != nil {
			break
		}
		entry = later
	}
	return entry, nil
}
