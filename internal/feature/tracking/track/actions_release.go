package track

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/goconsumer/consumer/internal/shared/duplicate"
	"github.com/goconsumer/consumer/internal/shared/jobrecord"
)

func (a *Actions) owesNotice(e *jobrecord.Edit) bool {
	return e.Withdrawn && a.host.WantsNotices(e.Process)
}

// release passes cancelled jobs to the host. edits are copies of their records, or nil. It stores the error
// of each job in errs, and returns one.
func (a *Actions) release(ctx context.Context, edits []*jobrecord.Edit, errs []error) (failure error) {
	var keys []string
	for _, e := range edits {
		if e != nil && !e.Removed && (a.owesNotice(e) || keyIsInEnvelope(e)) {
			keys = append(keys, e.Key())
		}
	}
	loaded, loadErr := a.store.loadKeys(ctx, keys)
	jobs := make([]*jobrecord.Cancellation, len(edits))
	for i, e := range edits {
		if e != nil {
			jobs[i] = a.cancellationOf(e, loaded[e.Key()], loadErr)
		}
	}
	a.host.Release(ctx, slices.DeleteFunc(slices.Clone(jobs), func(job *jobrecord.Cancellation) bool { return job == nil }))
	for i, job := range jobs {
		if job != nil && job.NoticeErr != nil {
			errs[i] = fmt.Errorf("job %q is cancelled, but its handler was not told: %w", job.ID, job.NoticeErr)
			failure = cmp.Or(failure, errs[i])
		}
		if job != nil && job.KeyErr != nil {
			errs[i] = errors.Join(errs[i], fmt.Errorf("job %q is cancelled, but repeat this to free its unique key: %w", job.ID, job.KeyErr))
			failure = cmp.Or(failure, errs[i])
		}
	}
	return failure
}

// cancellationOf takes the envelope from the record that release has loaded, if the job needs it.
func (a *Actions) cancellationOf(e *jobrecord.Edit, loaded *jobrecord.Record, loadErr error) *jobrecord.Cancellation {
	job := &jobrecord.Cancellation{Process: e.Process, ID: e.ID, WasWaiting: e.Cancelled && e.State == jobrecord.StateDiscarded}
	if e.Removed {
		return job
	}
	for _, p := range e.Publishes {
		if e.MayOwnKey(p) && p.UniqueKey != "" {
			job.Keys = append(job.Keys, jobrecord.UniqueKey{Process: p.UniqueIn, Key: p.UniqueKey})
		}
	}
	envelope, err := jobFrom(&e.Record, loaded)
	err = cmp.Or(loadErr, err)
	if keyIsInEnvelope(e) {
		job.KeyErr = err
		if err == nil && duplicate.UniqueKey(envelope) != "" {
			job.Keys = append(job.Keys, jobrecord.UniqueKey{Process: e.Process, Key: duplicate.TypedUniqueKey(envelope)})
		}
	}
	if a.owesNotice(e) {
		job.Envelope = envelope
		job.NoticeErr = err
		if err == nil && e.RemoveOnComplete {
			job.NoticeErr = envelope.Meta.Set("removeOnComplete", true)
		}
	}
	return job
}
