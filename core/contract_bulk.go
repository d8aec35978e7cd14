package core

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/goconsumer/consumer/internal/engineapi/bounds"
	"github.com/goconsumer/consumer/internal/engineapi/jobrun"
)

// BulkOptions say when a bulk handler is called.
type BulkOptions struct {
	// Size is the most jobs in one call. The default is 100.
	Size int
	// Wait is how long the first job waits for others. The default is 100 ms.
	Wait time.Duration
	// MaxBytes is the most bytes of encoded jobs in one call. A larger job runs alone. A replica
	// fetches about this much for each slot. The default is 1 MiB.
	MaxBytes int
}

// BulkJob is one job of a bulk call.
type BulkJob[P any] struct {
	Payload P
	Job     *Job

	ctx context.Context
}

// Context returns the job's own context, with the values that middleware has added. Use it to
// report the job's progress or result. It is also cancelled when only this job is.
func (j BulkJob[P]) Context() context.Context {
	if j.ctx == nil { // a test has built the job
		return context.Background()
	}
	return j.ctx
}

// BulkErrors is the result of a bulk handler that has one for each job, in the same order.
// A nil element is a success.
type BulkErrors []error

func (errs BulkErrors) Error() string {
	if err := errors.Join(errs...); err != nil {
		return err.Error()
	}
	return "no job failed"
}

// HandleBulk registers a handler that takes several jobs at once. Payloads are decoded as in
// [Handle]. The handler returns one result for all jobs, [BulkErrors] or jobrun.Split. A panic counts as Split.
//
// A call uses one slot. Its time limit is the longest of its jobs. Middleware runs once per job,
// around the call. The last attempt of a job that has failed before runs alone, so that the error
// of another job cannot make it a dead letter.
func HandleBulk[P any](r *Registry, pattern string, options BulkOptions, h func(context.Context, []BulkJob[P]) error, mw ...Middleware) error {
	if h == nil {
		return r.Handle(pattern, nil)
	}
	decode := func(ctx context.Context, job *Job) (any, error) {
		own := &BulkJob[P]{Job: job, ctx: ctx}
		return own, unmarshalPayload(job.Payload, &own.Payload)
	}
	call := func(ctx context.Context, count int, jobAt func(int) any) error {
		jobs := make([]BulkJob[P], count)
		for i := range jobs {
			jobs[i] = *jobAt(i).(*BulkJob[P])
		}
		return h(ctx, jobs)
	}
	return registerBulk(r, pattern, options, bulkHandler{decode: decode, call: call}, mw)
}

// bulkHandler is the generic part of a bulk handler, which each package with a handler compiles.
type bulkHandler struct {
	// decode returns a *BulkJob, and call takes some of those.
	decode func(context.Context, *Job) (any, error)
	call   func(ctx context.Context, count int, jobAt func(int) any) error
}

func registerBulk(r *Registry, pattern string, options BulkOptions, h bulkHandler, mw []Middleware) error {
	options.Size = cmp.Or(options.Size, 100)
	options.Wait = cmp.Or(options.Wait, 100*time.Millisecond)
	options.MaxBytes = cmp.Or(options.MaxBytes, bounds.DefaultBulkBytes)
	switch {
	case options.Size < 1 || options.Size > bounds.MaxBulkSize:
		return fmt.Errorf("register handler for %q: the bulk size must be between 1 and %d, not %d", pattern, bounds.MaxBulkSize, options.Size)
	case options.Wait < 0 || options.Wait > bounds.MaxBulkWait:
		return fmt.Errorf("register handler for %q: the bulk wait must be between 0 and %s, not %s", pattern, bounds.MaxBulkWait, options.Wait)
	case options.MaxBytes < 0:
		return fmt.Errorf("register handler for %q: the bulk MaxBytes must not be negative, but is %d", pattern, options.MaxBytes)
	}
	call := func(ctx context.Context, entries []*bulkEntry) error {
		return h.call(ctx, len(entries), func(i int) any { return entries[i].job })
	}
	err := r.Handle(pattern, func(ctx context.Context, job *Job) error {
		decoded, err := h.decode(ctx, job)
		if err != nil {
			return &Result{Status: StatusFail, Err: err, Nuance: jobrun.Misfit}
		}
		return joinCall(&bulkEntry{ctx: ctx, job: decoded, pattern: pattern, call: call})
	}, mw...)
	if err != nil {
		return err
	}
	bulk := map[string]BulkOptions{pattern: options} // a copy, because clones and views share the map
	maps.Copy(bulk, r.bulk)
	r.bulk = bulk
	return nil
}

// AdjustBulk replaces the options of every bulk handler, as a test does to skip their waits.
// adjust must return a Size from 1 to 10,000 and a positive Wait. A MaxBytes of 0 keeps the old one.
func (r *Registry) AdjustBulk(adjust func(BulkOptions) BulkOptions) {
	bulk := make(map[string]BulkOptions, len(r.bulk)) // clones and views share the old map
	for pattern, options := range r.bulk {
		adjusted := adjust(options)
		adjusted.MaxBytes = cmp.Or(adjusted.MaxBytes, options.MaxBytes)
		bulk[pattern] = adjusted
	}
	r.bulk = bulk
}

// resultsOf returns the result of each of n jobs, or nil if they must be split.
func resultsOf(err error, n int) []error {
	if each, ok := onlyBulkErrors(err); ok && (len(each) == n || each == nil) {
		return append(slices.Clip(each), make([]error, n-len(each))...)
	} else if ok {
		err = fmt.Errorf("the bulk handler returned %d results for %d jobs", len(each), n)
	}
	if _, split := errors.AsType[jobrun.SplitError](err); split && n > 1 {
		return nil
	}
	return slices.Repeat([]error{err}, n)
}

// onlyBulkErrors is errors.As for a chain without another error, such as a failed commit, which
// the jobs' own results would hide.
func onlyBulkErrors(err error) (each BulkErrors, ok bool) {
	switch err := err.(type) {
	case BulkErrors:
		return err, true
	case interface{ Unwrap() error }:
		return onlyBulkErrors(err.Unwrap())
	case interface{ Unwrap() []error }:
		if joined := err.Unwrap(); len(joined) == 1 {
			return onlyBulkErrors(joined[0])
		}
	}
	return nil, false
}

// largestBulk returns the highest Size and MaxBytes of the bulk handlers.
func (v *RegistryView) largestBulk() (largest BulkOptions) {
	for _, pattern := range v.types {
		largest.Size = max(largest.Size, v.bulk[pattern].Size)
		largest.MaxBytes = max(largest.MaxBytes, v.bulk[pattern].MaxBytes)
	}
	return largest
}
