package core

import (
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/goconsumer/consumer/internal/base/errtext"
	"github.com/goconsumer/consumer/internal/base/glob"
	"github.com/goconsumer/consumer/internal/engineapi/jobrun"
)

// Decision is the action chosen for one delivery. The engine passes it to the transport as a
// Settlement.
type Decision struct {
	Verdict   Verdict // how the broker settles the delivery
	Outcome   Outcome // how the run has ended for the job
	Reason    string  // dead-letter reason, "expired", jobrun.ReasonCancelled or jobrun.ReasonPostponed
	Error     string  // error text for the dead letter and the log
	Next      *Job    // the next envelope of a retry or a deferral
	Delay     time.Duration
	Wait      *Wait // why the engine has postponed a job that is due; the job keeps its due time
	Hold      bool  // all jobs with the same circuit breaker key wait for Delay too; see Hold
	Throttled bool  // like Hold, but only once a second job of that key is throttled; see Throttled
	Spared    bool  // the run has failed with Error, but uses no attempt; see Stage.Ended
}

// Failed reports whether the run has failed: the job is retried, or has no attempt left.
func (d *Decision) Failed() bool {
	isRetried := d.Verdict == VerdictRetry && d.Reason != jobrun.ReasonReleased
	return isRetried || d.Reason == jobrun.ReasonExhausted
}

// Policy converts handler results to decisions. It does no I/O, reads no clock and starts no
// goroutines.
type Policy struct {
	Retry             RetryPolicy
	MaxCrashes        int
	MaxDefers         int
	RetryUnregistered bool
	SkipUnregistered  bool
	FailUnregistered  bool

	isSubscriber bool                   // see EngineConfig
	retryTypes   glob.Table             // Each value is a RetryPolicy; see RetryFor.
	handlers     *RegistryView          // It is nil until RetryAsRegistered.
	ownRetries   map[string]RetryPolicy // Each key is the pattern of a handler.
}

// RetryFor adds a retry policy for the job types that match pattern. Patterns have the same
// precedence as in a Registry, and ambiguous ones are rejected.
func (p *Policy) RetryFor(pattern string, retry RetryPolicy) error {
	return p.retryTypes.Add(pattern, retry)
}

// RetryAsRegistered applies the policies of [Registry.SetRetry] to the job types that no pattern of RetryFor matches.
// Call it once Retry is set.
func (p *Policy) RetryAsRegistered(handlers *RegistryView) error {
	p.handlers = handlers
	p.ownRetries = map[string]RetryPolicy{}
	for _, rule := range handlers.RetryRules(p.Retry) {
		if err := rule.Policy.Validate(); err != nil {
			return fmt.Errorf("retry policy of %q: %w", rule.Pattern, err)
		}
		p.ownRetries[rule.Pattern] = rule.Policy
	}
	return nil
}

func (p *Policy) retryFor(jobType string) RetryPolicy {
	if own, _, ok := p.retryTypes.Find(jobType); ok {
		return own.(RetryPolicy)
	}
	if len(p.ownRetries) == 0 {
		return p.Retry
	}
	_, pattern := p.handlers.Lookup(jobType)
	if own, ok := p.ownRetries[pattern]; ok {
		return own
	}
	return p.Retry
}

// MaxAttempts returns the attempt limit for envelopes of jobType that do not set one.
func (p *Policy) MaxAttempts(jobType string) int { return p.retryFor(jobType).MaxAttempts }

// Before decides a job that has crashed too often or has expired. ok is false if the job should
// run.
func (p *Policy) Before(job *Job, now time.Time) (d Decision, ok bool) {
	if job.Meta.Crashes() > p.MaxCrashes {
		return crashed(job), true
	}
	if deadline, set := job.Meta.Deadline(); set && now.After(deadline) {
		return Decision{Verdict: VerdictDone, Outcome: OutcomeDiscarded, Reason: reasonExpired, Error: "deadline passed"}, true
	}
	return Decision{}, false
}

// After decides a job from its handler's result.
func (p *Policy) After(job *Job, r Result) Decision {
	d := p.after(job, r)
	d.Hold = r.Nuance == jobrun.Holds && d.Next != nil
	d.Throttled = r.Nuance == jobrun.Throttled && d.Next != nil
	return d
}

func (p *Policy) after(job *Job, r Result) Decision {
	text := errtext.Cut(r.Error(), maxErrorBytes)
	switch r.Status {
	case StatusSuccess:
		return Decision{Verdict: VerdictDone, Outcome: OutcomeSuccess}
	case StatusDiscard:
		return Decision{Verdict: VerdictDone, Outcome: OutcomeDiscarded, Error: text}
	case StatusFail:
		return dead(jobrun.ReasonFailed, text)
	case StatusDefer:
		if r.Nuance == jobrun.Postponed {
			return postponed(job, r.Delay, text)
		}
		if job.Meta.Deferred() < p.MaxDefers {
			return p.deferred(job, r, text)
		}
	}
	return p.retried(job, r, text)
}

func (p *Policy) retried(job *Job, r Result, text string) Decision {
	retry := p.retryFor(job.Type)
	if job.Attempt >= retry.Attempts(job) {
		return dead(jobrun.ReasonExhausted, text)
	}
	next := *job
	next.Attempt++
	next.Meta.SetLastError(text)
	d := Decision{
		Verdict: VerdictRetry, Outcome: OutcomeRequeued, Error: text, Next: &next,
		Delay: delayOf(r, retry, job.Attempt, job),
	}
	if text == jobrun.ReasonReleased {
		d.Reason = jobrun.ReasonReleased
	}
	return d
}

func (p *Policy) deferred(job *Job, r Result, text string) Decision {
	n := job.Meta.Deferred() + 1
	next := *job
	next.Meta.setCount("deferred", n)
	return Decision{
		Verdict: VerdictDefer, Outcome: OutcomeDeferred, Error: text, Next: &next,
		Delay: delayOf(r, p.retryFor(job.Type), n, job),
	}
}

// delayOf is the handler's own delay if it gave one, else the policy's.
func delayOf(r Result, retry RetryPolicy, n int, job *Job) time.Duration {
	if r.HasDelay {
		return r.Delay
	}
	return retry.Delay(n, job.Meta.Backoff(), rand.Float64())
}

// reasonExpired is the Decision.Reason of a job whose deadline has passed.
const reasonExpired = "expired"

// maxErrorBytes limits the error text in a dead letter.
const maxErrorBytes = 4096

func dead(reason, text string) Decision {
	return Decision{Verdict: VerdictDead, Outcome: OutcomeDead, Reason: reason, Error: errtext.Cut(text, maxErrorBytes)}
}

// released requeues a job unchanged.
func released() Decision {
	return Decision{Verdict: VerdictRelease, Outcome: OutcomeReleased}
}

// waiting postpones a job that is due. It keeps its due time, or gets one if it has none.
func waiting(job *Job, wait *Wait, delay time.Duration) Decision {
	if _, known := job.DueAt(); !known {
		job = job.dueAfter(0)
	}
	d := postponed(job, delay, wait.Reason)
	d.Wait = wait
	return d
}

// postponed defers a job without counting the deferral.
func postponed(job *Job, delay time.Duration, text string) Decision {
	return Decision{Verdict: VerdictDefer, Outcome: OutcomeDeferred, Reason: jobrun.ReasonPostponed, Error: text, Next: job, Delay: delay}
}

func crashed(job *Job) Decision {
	return dead(jobrun.ReasonCrashed, fmt.Sprintf("worker crashed %d times while the job ran in isolation", job.Meta.Crashes()))
}
