package tracking

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"slices"
	"time"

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

// Result is consumer.SetResult, except that it logs a value that cannot be encoded instead of returning
// an error.
//
// Deprecated: Use consumer.SetResult, and return its error.
func Result(ctx context.Context, value any) {
	raw, err := json.Marshal(value)
	if err != nil {
		cause := "result not stored: " + err.Error()
		core.ReportLog(ctx, cause)
		core.ReportResultError(ctx, cause)
		return
	}
	core.ReportResult(ctx, raw)
}

// DiscardLost ends the records of a process whose jobs have been ready since before a time, and returns their number.
// isIdle must report whether neither the queue nor a worker has a job now. It is called after each batch has
// been listed, because the record of a job in a long transaction is old when it appears.
//
// Deprecated: Use [Tracker.MarkLost], which needs no idle queue.
func (t *Tracker) DiscardLost(ctx context.Context, process string, before time.Time, isIdle func() bool) (discarded int, _ error) {
	query := Query{Process: process, State: StateInactive, Ascending: true, Limit: dueBatch}
	for {
		page, err := t.List(ctx, query)
		if err != nil || len(page.Jobs) == 0 || !isIdle() {
			return discarded, err
		}
		old := slices.DeleteFunc(page.Jobs, func(job Job) bool { return !jobrecord.Later(job.UpdatedAt, job.RunAt).Before(before) })
		lost, err := t.MarkLost(ctx, old)
		discarded += len(lost)
		if err != nil || page.Next == "" {
			return discarded, err
		}
		query.Cursor = page.Next
	}
}

// keyIsInEnvelope is true for a cancelled record in the base layout, which stores no unique key.
func keyIsInEnvelope(e *jobrecord.Edit) bool {
	p := e.Current()
	return p != nil && p.Tag == jobrecord.UnknownTag && e.MayOwnKey(*p)
}

// isSharedWith reports whether a record is that of an earlier release for two subscribers, and shows the other one.
func (t *Tracker) isSharedWith(r *jobrecord.Record, process string) bool {
	return process != "" && r.PublishedAs == process && t.areSubscribers(process, r.Process)
}
