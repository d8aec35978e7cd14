package tracking

import (
	"context"
	"fmt"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/shared/jobrecord"
)

// CancelNotifier tells handlers of the waiting jobs that are cancelled, which they would never see otherwise.
type CancelNotifier interface {
	// Wants reports whether the handlers of a process are told. It must be fast.
	Wants(process string) bool
	// Notify is called once for a job, and may be called concurrently.
	Notify(ctx context.Context, process string, job *core.Job) error
}

// NotifyCancelledWith sets the notifier. Workers, clients and the command line set it themselves, before
// they use the tracker.
func (t *Tracker) NotifyCancelledWith(notifier CancelNotifier) { t.notifier = notifier }

func (t *Tracker) owesNotice(e *jobrecord.Edit) bool {
	return e.Withdrawn && t.notifier != nil && t.notifier.Wants(e.Process)
}

func (t *Tracker) sendNotice(ctx context.Context, e *jobrecord.Edit) error {
	if !t.owesNotice(e) {
		return nil
	}
	job, err := t.storedJob(ctx, &e.Record)
	if err == nil && e.RemoveOnComplete {
		err = job.Meta.Set("removeOnComplete", true)
	}
	if err == nil {
		err = t.notifier.Notify(ctx, e.Process, job)
	}
	if err != nil {
		return fmt.Errorf("job %q is cancelled, but its handler was not told: %w", e.ID, err)
	}
	return nil
}
