package track

import (
	"context"
	"time"

	"github.com/goconsumer/consumer/internal/shared/jobrecord"
)

// Resume makes a job that blocks its key due now. Any other job is ErrWrongState.
func (a *Actions) Resume(ctx context.Context, id string) error {
	_, err := a.change(ctx, id, unfinishedRecord, resume)
	return err
}

// ResumeAll is Resume for a batch of selected jobs, with the results of CancelAll.
func (a *Actions) ResumeAll(ctx context.Context, refs []Ref) ([]error, error) {
	_, errs, err := a.changeAll(ctx, refs, func(e *jobrecord.Edit, _ Ref, now time.Time) error { return resume(e, now) })
	return errs, err
}

func resume(e *jobrecord.Edit, now time.Time) error {
	if !jobrecord.BlocksKey(e.Reason) {
		return wrongState(&e.Record)
	}
	e.Reason = jobrecord.ReasonResumed
	e.RunAt = now
	e.Promote(now)
	return nil
}
