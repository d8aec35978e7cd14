package workflow

import (
	"cmp"
	"context"
	"errors"
	"strconv"
	"strings"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/errtext"
	"github.com/goconsumer/consumer/internal/feature/workflow/model"
	"github.com/goconsumer/consumer/internal/host"
)

const (
	// publishTimeout is less than the lease of a publish.
	publishTimeout = 10 * time.Second
	// publishRetry is the pause after a failed publish.
	publishRetry = time.Second
	// confirmDelay is how long confirmations are collected for one store call.
	confirmDelay = 50 * time.Millisecond
	// maxUnconfirmed bounds the publishes that wait for that call.
	maxUnconfirmed = 20_000
)

// publish sends steps to their broker and ends their leases.
func (d *driver) publish(process string, steps []model.Released) {
	var jobs []core.Outgoing
	var sent, confirmed, failed []model.JobRef
	var refused []model.Event
	for _, step := range d.failDeadLettered(process, steps) {
		if out, err := outgoing(step); err != nil {
			refused = append(refused, notPublished(step.JobRef, err))
		} else {
			jobs, sent = append(jobs, out), append(sent, step.JobRef)
		}
	}
	ctx, cancel := context.WithTimeout(d.work.Context(), publishTimeout)
	errs := d.Publishers.ForwardAlone(ctx, process, jobs)
	cancel()
	var cause error
	for i, job := range sent {
		switch {
		case errs == nil || errs[i] == nil:
			confirmed = append(confirmed, job)
		case errors.Is(errs[i], core.ErrTooLarge), errors.Is(errs[i], host.ErrInvalid):
			refused = append(refused, notPublished(job, errs[i]))
		default:
			failed = append(failed, job)
			if !errors.Is(errs[i], core.ErrNotSent) {
				cause = cmp.Or(cause, errs[i])
			}
		}
	}
	d.notePublish(process, cause)
	// After an error of these calls, the leases expire and the steps are published again.
	d.confirmed.Offer(publishedSteps{process: process, jobs: confirmed})
	d.confirm(d.work.Context(), process, failed, publishRetry)
	_ = d.record(d.work.Context(), process, refused)
}

type publishedSteps struct {
	process string
	jobs    []model.JobRef
}

// confirmAll joins confirmations, which saves a call for each step of a chain.
func (d *driver) confirmAll(ctx context.Context, published []publishedSteps) error {
	byProcess := map[string][]model.JobRef{}
	for _, p := range published {
		byProcess[p.process] = append(byProcess[p.process], p.jobs...)
	}
	for process, jobs := range byProcess {
		d.confirm(ctx, process, jobs, 0)
	}
	return nil
}

func (d *driver) confirm(ctx context.Context, process string, jobs []model.JobRef, retryAfter time.Duration) {
	if st, err := d.open(); err == nil {
		_ = st.Confirm(ctx, process, jobs, retryAfter)
	}
}

// notePublish logs the first of a series of failures.
func (d *driver) notePublish(process string, cause error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if cause == nil {
		delete(d.failedAt, process)
		return
	}
	if _, logged := d.failedAt[process]; !logged && !errors.Is(cause, host.ErrUnknownProcess) {
		d.Logger().Warn("workflow.publish_failed", "process", process, "error", host.Masked(cause))
	}
	d.failedAt[process] = time.Now()
}

// outgoing builds the job.
func outgoing(r model.Released) (core.Outgoing, error) {
	delay, envelope, _ := strings.Cut(r.Job, " ")
	job, err := core.Decode([]byte(envelope))
	if err != nil {
		return core.Outgoing{}, err
	}
	now := time.Now()
	job.SetCreated(now)
	identify(r.JobRef, job)
	// A step that runs again loses a deadline that has passed, as a replayed job does.
	if deadline, set := job.Meta.Deadline(); set && r.Revision != 1 && !now.Before(deadline) {
		job.Meta.Delete("deadline")
	}
	// A cleanup step may be repeated on purpose, so idempotency must not go by its job id.
	if r.Conditional && r.Revision != 1 && job.Meta.Get("idempotencyKey") == nil {
		_ = job.Meta.Set("idempotencyKey", job.ID+"_"+strconv.FormatInt(r.Revision, 10)) // a string always encodes
	}
	if r.Resent != nil {
		job.Attempt = max(job.Attempt, r.Resent.Attempt)
		return core.Outgoing{Job: job, Delay: r.Resent.Delay}, nil
	}
	wait, _ := strconv.ParseInt(delay, 10, 64) // prepare has written a valid number
	return core.Outgoing{Job: job, Delay: time.Duration(wait) * time.Microsecond}, nil
}

// notPublished fails a step that can never be published.
func notPublished(job model.JobRef, cause error) model.Event {
	return failure(job, model.EventFailed, "not_published", errtext.Cut(host.Masked(cause), maxErrorBytes))
}
