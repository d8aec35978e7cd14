// Package jobresult makes the results that only our own handlers and features return. Package core makes the others.
package jobresult

import (
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/engineapi/jobrun"
)

// Retry requests another attempt after the policy's delay, as a plain error does.
func Retry(cause error) error { return &core.Result{Status: core.StatusRetry, Err: cause} }

// Misfit says that this code cannot read the job, although another release may. The job waits for a deploy as one
// without a handler does, and then ends as with [core.Fail].
func Misfit(cause error) error {
	return &core.Result{Status: core.StatusFail, Err: cause, Nuance: jobrun.Misfit}
}

// Defer reschedules the job after the policy's delay without using an attempt, for example until
// a record that it needs exists.
func Defer(cause error) error { return &core.Result{Status: core.StatusDefer, Err: cause} }

// Hold is DeferAfter for a service that has asked for a pause, as with Retry-After. If the process has
// a circuit breaker, all jobs of the same breaker key wait for d.
func Hold(d time.Duration, cause error) error {
	return &core.Result{Status: core.StatusDefer, Delay: max(d, 0), HasDelay: true, Err: cause, Nuance: jobrun.Holds}
}

// Throttled is Hold for a pause that may be meant for this job alone, as with the Retry-After of one
// tenant. A circuit breaker holds the key only if another job is throttled too, with no success between them.
func Throttled(d time.Duration, cause error) error {
	return &core.Result{Status: core.StatusDefer, Delay: max(d, 0), HasDelay: true, Err: cause, Nuance: jobrun.Throttled}
}

// Postpone is DeferAfter that does not count towards max_defers, so the job may
// wait indefinitely. It is meant for middleware such as a rate limiter.
func Postpone(d time.Duration, cause error) error {
	return &core.Result{Status: core.StatusDefer, Delay: max(d, 0), HasDelay: true, Err: cause, Nuance: jobrun.Postponed}
}
