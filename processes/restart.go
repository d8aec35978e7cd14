package processes

import (
	"context"
	"errors"
	"math/rand/v2"
	"time"

	"github.com/goconsumer/consumer/internal/base/backoff"
	"github.com/goconsumer/consumer/internal/base/mask"
	"github.com/goconsumer/consumer/internal/base/secret"
	"github.com/goconsumer/consumer/internal/base/wait"
	"github.com/goconsumer/consumer/internal/engineapi/jobrun"
	"github.com/goconsumer/consumer/internal/shared/setuperr"
	"github.com/goconsumer/consumer/internal/shared/supervision"
)

// minStable is the minimum uptime that resets a replica's failure counts.
const minStable = 10 * time.Second

// supervise runs engines until ctx ends, the process fails, or it is asked to exit after its
// running jobs (windDown).
func (r *replica) supervise(ctx context.Context) {
	spec := r.process.spec
	var failures failureCounts
	var done int64 // the process's finished count at this replica's previous crash
	for ctx.Err() == nil {
		up, err := r.runOnce(ctx)
		if ctx.Err() != nil || r.process.winding.Err() != nil {
			r.stopped(err)
			return
		}
		if r.process.isLockedOut(err) {
			failures.unreachable++
			r.backOff(ctx, err, failures)
			continue
		}
		if isPermanent(err) {
			r.process.fail(err)
			return
		}
		if recycled, ok := errors.AsType[*recycledError](err); ok {
			r.recycled(recycled)
			failures = failureCounts{}
			continue
		}
		if crash, ok := errors.AsType[*childCrashError](err); ok {
			// Progress on other replicas shows that the process is not in a crash loop.
			finished := r.process.status().Finished
			crash.hadWork = crash.hadWork || finished > done
			done = finished
		}
		failures.add(up >= max(spec.Restart.Max, minStable), up > 0, err)
		if failures.crashes > spec.Restart.Limit && spec.Restart.Limit > 0 {
			err = &supervision.CrashLoopError{Crashes: failures.crashes, Err: err}
			r.process.hookException(err)
			r.process.fail(err)
			return
		}
		r.backOff(ctx, err, failures)
	}
}

// failureCounts counts a replica's consecutive failures.
type failureCounts struct {
	crashes     int // crashes that count towards Restart.Limit
	exits       int // crashes, including those that a job may have caused
	unreachable int // failed connection attempts, which are not crashes
}

// add records an engine's exit. up means that it became ready, and stable that it ran long
// enough to reset the counts.
func (s *failureCounts) add(stable, up bool, err error) {
	if stable {
		*s = failureCounts{}
	}
	crash, crashed := errors.AsType[*childCrashError](err)
	switch {
	case crashed && crash.hadWork:
		s.exits = s.exits + 1
		s.unreachable = 0
	case up || crashed || panicked(err):
		s.crashes = s.crashes + 1
		s.exits = s.exits + 1
		s.unreachable = 0
	default:
		s.unreachable++
	}
}

// backOff logs a failure and sleeps until the next attempt.
func (r *replica) backOff(ctx context.Context, err error, failures failureCounts) {
	delay := r.process.spec.Restart.delay(max(failures.unreachable, failures.exits))
	text := mask.URL(err.Error())
	if failures.unreachable > 0 {
		r.unreachable.FailedWith(text, r.logger).Warn("process.unreachable", "error", text, "tries", failures.unreachable, "delay_ms", delay.Milliseconds())
	} else {
		r.restarts.Add(1)
		r.logger.Error("process.crashed", "error", text, "crashes", failures.exits, "delay_ms", delay.Milliseconds())
		r.process.hookException(err)
	}
	r.tried.Store(true)
	r.setEngine(nil, text)
	wait.Sleep(ctx, delay)
}

// delay returns the backoff after n consecutive failures. The configured delay is a minimum, so
// the random part is added to it.
func (r Restart) delay(n int) time.Duration {
	step := backoff.Policy{First: r.Initial, Limit: r.Max}.Step(n)
	return step + rand.N(step/5+1)
}

// isLockedOut reports whether a server has refused a login or a permission after the host's start, which is an outage.
func (p *process) isLockedOut(err error) bool {
	_, isPastStart := p.host.pastStart.Load(p.spec.Name)
	return isPastStart && setuperr.Is(err) && secret.LocksOut(err)
}

// isPermanent reports whether restarting the engine cannot fix err.
func isPermanent(err error) bool {
	return setuperr.Is(err) || errors.Is(err, jobrun.ErrTooManyStuck)
}

// recycled logs a recycled engine and records any jobs that it left unsettled.
func (r *replica) recycled(err *recycledError) {
	r.logger.Info("process.recycled", "limit", err.limit)
	if err.unsettled != nil {
		r.stopped(err.unsettled)
	}
}

// stopped handles an engine's error after a requested stop. It records unsettled jobs and
// ignores broker errors.
func (r *replica) stopped(err error) {
	if u, ok := errors.AsType[*jobrun.UnsettledError](err); ok {
		r.process.recordUnsettled(u)
		r.logger.Error("process.unsettled", "jobs", len(u.IDs), "error", mask.URL(err.Error()))
	} else if v, ok := errors.AsType[*childCrashError](err); ok {
		r.process.recordUnsettled(v)
		r.logger.Error("process.unsettled", "error", mask.URL(err.Error()))
	}
}
