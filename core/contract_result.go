package core

import (
	"errors"
	"time"
)

// ResultStatus is the kind of result that a handler returned.
type ResultStatus uint8

// Result statuses.
const (
	StatusSuccess ResultStatus = iota
	StatusRetry
	StatusFail
	StatusDiscard
	StatusDefer
)

var statusWords = [...]string{"SUCCESS", "RETRY", "FAIL", "DISCARD", "DEFER"}

// String returns the status as HTTP and command handlers spell it.
func (s ResultStatus) String() string { return statusWords[s] }

// Result is an error that selects a job's outcome. A handler returns nil for success, or an error
// from Retry, RetryAfter, Fail, Discard, Defer or DeferAfter. Any other error counts as Retry. A
// Result may be wrapped; logs and dead letters then show the text of the whole chain.
type Result struct {
	Status   ResultStatus
	Delay    time.Duration
	HasDelay bool  // false: the policy's delay
	Err      error // the cause; may be nil

	postponed, hold, throttled, misfit bool
}

// Error returns the cause's text, or the status in lower case without one.
func (r *Result) Error() string {
	if r.Err != nil {
		return r.Err.Error()
	}
	return [...]string{"success", "retry", "fail", "discard", "defer"}[r.Status]
}

func (r *Result) Unwrap() error { return r.Err }

// Retry requests another attempt after the policy's delay, as a plain error does.
func Retry(cause error) error { return &Result{Status: StatusRetry, Err: cause} }

// RetryAfter requests another attempt after d, without cap or jitter. A negative d means 0.
func RetryAfter(d time.Duration, cause error) error {
	return &Result{Status: StatusRetry, Delay: max(d, 0), HasDelay: true, Err: cause}
}

// Fail dead-letters the job with reason "failed", without further attempts.
func Fail(cause error) error { return &Result{Status: StatusFail, Err: cause} }

// Misfit says that this code cannot read the job, although another release may. The job waits for a deploy as one
// without a handler does, and then ends as with [Fail].
func Misfit(cause error) error { return &Result{Status: StatusFail, Err: cause, misfit: true} }

// Discard drops the job without a dead letter.
func Discard(cause error) error { return &Result{Status: StatusDiscard, Err: cause} }

// Defer reschedules the job after the policy's delay without using an attempt, for example until
// a record that it needs exists.
func Defer(cause error) error { return &Result{Status: StatusDefer, Err: cause} }

// DeferAfter is Defer with an explicit delay. A negative d means 0.
func DeferAfter(d time.Duration, cause error) error {
	return &Result{Status: StatusDefer, Delay: max(d, 0), HasDelay: true, Err: cause}
}

// Hold is DeferAfter for a service that has asked for a pause, as with Retry-After. If the process has
// a circuit breaker, all jobs of the same breaker key wait for d.
func Hold(d time.Duration, cause error) error {
	return &Result{Status: StatusDefer, Delay: max(d, 0), HasDelay: true, Err: cause, hold: true}
}

// Throttled is Hold for a pause that may be meant for this job alone, as with the Retry-After of one
// tenant. A circuit breaker holds the key only if another job is throttled too, with no success between them.
func Throttled(d time.Duration, cause error) error {
	return &Result{Status: StatusDefer, Delay: max(d, 0), HasDelay: true, Err: cause, throttled: true}
}

// Postpone is DeferAfter that does not count towards max_defers, so the job may
// wait indefinitely. It is meant for middleware such as a rate limiter.
func Postpone(d time.Duration, cause error) error {
	return &Result{Status: StatusDefer, Delay: max(d, 0), HasDelay: true, Err: cause, postponed: true}
}

// ResultOf converts a handler's return value to a Result.
func ResultOf(err error) Result {
	if err == nil {
		return Result{Status: StatusSuccess}
	}
	var r *Result
	if errors.As(err, &r) {
		out := *r
		if r.Err != nil {
			out.Err = err
		}
		return out
	}
	return Result{Status: StatusRetry, Err: err}
}

// Outcome is how a run ended for the job.
type Outcome string

// Outcomes, as they appear in logs and metrics.
const (
	OutcomeSuccess   Outcome = "success"
	OutcomeRequeued  Outcome = "requeued"
	OutcomeDead      Outcome = "dead"
	OutcomeDiscarded Outcome = "discarded"
	OutcomeDeferred  Outcome = "deferred"
	OutcomeReleased  Outcome = "released"
)
