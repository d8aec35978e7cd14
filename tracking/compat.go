package tracking

import (
	"cmp"
	"context"
	"errors"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/shared/jobrecord"
)

// FreeUniqueKeysWith sets a function that frees the unique key of a cancelled job. Call it before the tracker is used.
//
// Deprecated: The trackers of workers and clients free the keys without it.
func (t *Tracker) FreeUniqueKeysWith(free func(ctx context.Context, process, key, jobID string) error) {
	t.callbacks.freeKey = free
}

// OnCancel sets a function that learns of the waiting jobs that this tracker cancels. Call it before the tracker is used.
//
// Deprecated: Use [Tracker.Subscribe], which also has the cancellations of other programs.
func (t *Tracker) OnCancel(notify func(ctx context.Context, jobIDs []string)) {
	t.callbacks.onCancel = notify
}

// CancelNotifier is the argument of [Tracker.NotifyCancelledWith].
type CancelNotifier interface {
	// Wants reports whether the handlers of a process are told. It must be fast.
	Wants(process string) bool
	// Notify is called once for a job, and may be called concurrently.
	Notify(ctx context.Context, process string, job *core.Job) error
}

// NotifyCancelledWith sets a notifier, which tells handlers of cancelled waiting jobs. Call it before the tracker is used.
//
// Deprecated: Set cancel_notices on the process.
func (t *Tracker) NotifyCancelledWith(notifier CancelNotifier) { t.callbacks.notifier = notifier }

// callbacks are called after the host.
type callbacks struct {
	freeKey  func(ctx context.Context, process, key, jobID string) error
	onCancel func(ctx context.Context, jobIDs []string)
	notifier CancelNotifier
}

func (c *callbacks) wantsNotices(process string) bool {
	return c.notifier != nil && c.notifier.Wants(process)
}

func (c *callbacks) release(ctx context.Context, jobs []*jobrecord.Cancellation) {
	var waiting []string
	for _, job := range jobs {
		if job.WasWaiting {
			waiting = append(waiting, job.ID)
		}
		if job.Envelope != nil && c.wantsNotices(job.Process) {
			job.NoticeErr = errors.Join(job.NoticeErr, c.notifier.Notify(ctx, job.Process, job.Envelope))
		}
		for _, key := range job.Keys {
			if c.freeKey != nil {
				job.KeyErr = cmp.Or(job.KeyErr, c.freeKey(ctx, key.Process, key.Key, job.ID))
			}
		}
	}
	if len(waiting) > 0 && c.onCancel != nil {
		c.onCancel(ctx, waiting)
	}
}
