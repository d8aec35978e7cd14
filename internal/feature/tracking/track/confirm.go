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

const (
	confirmTimeout = 2 * time.Second
	// confirmInTxTimeout is short, because open transactions can hold all connections of a pooler.
	confirmInTxTimeout = 500 * time.Millisecond
	unconfirmedDelay   = time.Second
	lockPollInterval   = 20 * time.Millisecond
)

var (
	errBeingReplaced = errors.New("the job is being republished")
	errExpired       = errors.New("the deadline has passed")
)

// ConfirmRun keeps jobrun.FinishInTx from committing a job that is cancelled, or that another publish
// replaces. After its first call, the runs of the process are confirmed before their handlers start.
func (r *run) ConfirmRun(ctx context.Context) error {
	r.hooks.finishesInTx.Store(true)
	r.tracker.mu.Lock()
	cancelled, confirmed := r.cancelled, r.confirmed
	r.tracker.mu.Unlock()
	switch {
	case cancelled:
		return jobrun.ErrCancelled
	case confirmed:
		return nil
	}
	return r.confirm(ctx, confirmInTxTimeout)
}

// confirm closes a race. The start of a run is buffered, so Republish can take a running job for a
// waiting one, and both publishes would commit. confirm writes the start and then reads the record.
// Either Republish comes later and refuses an active job, or the record shows its lock or its cancellation.
func (r *run) confirm(ctx context.Context, timeout time.Duration) error {
	t := r.tracker
	if !r.hooks.skipsConfirmations() {
		entry, err := r.readAfterFlush(ctx, timeout)
		if err != nil {
			return jobresult.Postpone(unconfirmedDelay, err)
		}
		t.applyMarkers(map[string]*jobrecord.Marker{r.Job.ID: entry.Marker()}, []*run{r})
		if entry.IsLocked(time.Now()) {
			return jobresult.Postpone(unconfirmedDelay, errBeingReplaced)
		}
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if r.cancelled {
		return jobrun.ErrCancelled
	}
	r.confirmed = true
	return nil
}

// postponeIfExpired follows a wait for the store before a handler. The engine discards the job at its next delivery.
func postponeIfExpired(job *core.Job) error {
	deadline, expires := job.Meta.Deadline()
	if expires && time.Now().After(deadline) {
		return jobresult.Postpone(0, errExpired)
	}
	return nil
}

// skipsConfirmations is skipsLookups for a check that also needs a write.
func (h *hooks) skipsConfirmations() bool {
	return h.skipsLookups() || (!h.required && h.writes.Outage() >= outageWait)
}

func (r *run) readAfterFlush(ctx context.Context, timeout time.Duration) (*jobrecord.Entry, error) {
	t := r.tracker
	ctx, cancel := context.WithTimeout(ctx, t.allowForLatency(timeout))
	defer cancel()
	err := t.Flush(ctx)
	if err != nil {
		return nil, err
	}
	n, err := t.store.read(ctx, r.Job.ID)
	if err != nil {
		return nil, storeError(err)
	}
	return t.awaitUnlock(ctx, n), nil
}

// awaitUnlock returns the latest state of an entry that it could read. The new publish of a Republish
// often starts a moment before the lock ends, and need not be postponed for that.
func (t *Tracker) awaitUnlock(ctx context.Context, n *jobrecord.Entry) *jobrecord.Entry {
	for n.IsLocked(time.Now()) && wait.Sleep(ctx, lockPollInterval) {
		later, err := t.store.read(ctx, n.ID)
		if err != nil {
			break
		}
		n = later
	}
	return n
}
