package debounce

import (
	"context"
	"fmt"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/wait"
	"github.com/goconsumer/consumer/internal/shared/duplicate"
	"github.com/goconsumer/consumer/internal/state"
	"github.com/goconsumer/consumer/internal/state/storehealth"
)

const (
	// confirmGrace lets a confirmation be recorded after the caller's context has ended.
	confirmGrace   = 500 * time.Millisecond
	confirmTimeout = 3 * time.Second
)

// publish numbers the debounced jobs, passes the batch to next and records the confirmed ones.
// If the store fails, so do the debounced jobs, and the others are sent.
func (k *keys) publish(ctx context.Context, jobs []core.Outgoing, next core.PublishFunc) []error {
	store, err := k.open()
	if err == nil {
		err = k.number(ctx, store, jobs)
	}
	if err != nil {
		return publishOthers(ctx, jobs, next, fmt.Errorf("debounce: %w", err))
	}
	errs := next(ctx, jobs)
	var confirmed []storedJob
	for i, out := range jobs {
		if isDebounced(out.Job) && (errs == nil || errs[i] == nil) {
			confirmed = append(confirmed, k.describe(out.Job))
		}
	}
	// The broker has the jobs, so a failure here is not the caller's. Older jobs then run too.
	ctx, cancel := wait.WithGrace(ctx, confirmGrace, confirmTimeout)
	defer cancel()
	_ = storehealth.Retry(ctx, func() error { return storeOn(store).confirm(ctx, confirmed) }, nil)
	return errs
}

// number gives each debounced job its sequence number and delay.
func (k *keys) number(ctx context.Context, store *state.Store, jobs []core.Outgoing) error {
	if err := store.Responsive(); err != nil {
		return err
	}
	var debounced []*core.Outgoing
	var described []newJob
	for i, out := range jobs {
		if !isDebounced(out.Job) {
			continue
		}
		quiet, maxWait, err := duplicate.DebounceTimes(out.Job, k.defaults.Wait, k.defaults.MaxWait)
		if err != nil {
			return err
		}
		debounced = append(debounced, &jobs[i])
		described = append(described, newJob{key: k.storeKey(out.Job), wait: quiet, maxWait: maxWait})
	}
	numbers, err := storeOn(store).number(ctx, described)
	if err != nil {
		return err
	}
	for i, out := range debounced {
		if err := out.Job.Meta.Set(sequenceMember, typedMark+formatNumber(numbers[i].sequence)); err != nil {
			return err
		}
		// Without a delay, Kafka would also give the job to the other groups of its topic.
		out.Delay = max(numbers[i].delay, time.Millisecond)
	}
	return nil
}

// publishOthers fails the debounced jobs with cause and sends the rest.
func publishOthers(ctx context.Context, jobs []core.Outgoing, next core.PublishFunc, cause error) []error {
	errs := make([]error, len(jobs))
	var others []core.Outgoing
	var positions []int
	for i, out := range jobs {
		if isDebounced(out.Job) {
			errs[i] = cause
		} else {
			others, positions = append(others, out), append(positions, i)
		}
	}
	for i, err := range next(ctx, others) {
		errs[positions[i]] = err
	}
	return errs
}
