package core

import (
	"errors"
	"time"

	"github.com/goconsumer/consumer/internal/engineapi/jobrun"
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
// from RetryAfter, Fail, Discard or DeferAfter. Any other error asks for a retry. A
// Result may be wrapped; logs and dead letters then show the text of the whole chain.
type Result struct {
	Status   ResultStatus
	Delay    time.Duration
	HasDelay bool  // false: the policy's delay
	Err      error // the cause; may be nil

	// Nuance is for our own handlers and features. Leave it zero.
	Nuance jobrun.Nuance
}

// Error returns the cause's text, or the status in lower case without one.
func (r *Result) Error() string {
	if r.Err != nil {
		return r.Err.Error()
	}
	return [...]string{"success", "retry", "fail", "discard", "defer"}[r.Status]
}

func (r *Result) Unwrap() error { return r.Err }

// RetryAfter requests another attempt after d, without cap or jitter. A negative d means 0.
func RetryAfter(d time.Duration, cause error) error {
	return &Result{Status: StatusRetry, Delay: max(d, 0), HasDelay: true, Err: cause}
}

// Fail dead-letters the job with reason "failed", without further attempts.
func Fail(cause error) error { return &Result{Status: StatusFail, Err: cause} }

// Discard drops the job without a dead letter.
func Discard(cause error) error { return &Result{Status: StatusDiscard, Err: cause} }

// DeferAfter reschedules the job after d without using an attempt, for example until a record that it
// needs exists. A negative d means 0.
func DeferAfter(d time.Duration, cause error) error {
	return &Result{Status: StatusDefer, Delay: max(d, 0), HasDelay: true, Err: cause}
}

func postponement(d time.Duration, cause error) error {
	return &Result{Status: StatusDefer, Delay: d, HasDelay: true, Err: cause, Nuance: jobrun.Postponed}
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
