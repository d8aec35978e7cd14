package core

import (
	"slices"
	"time"

	"github.com/goconsumer/consumer/internal/base/glob"
	"github.com/goconsumer/consumer/internal/engineapi/jobrun"
)

// maxHandoverDelay caps the delay of a job that waits for another host. Each delivery is one more chance to reach it.
const maxHandoverDelay = time.Minute

// maxBlockingWaits add up to about an hour under DefaultRetryPolicy, which outlasts a rolling deploy.
const maxBlockingWaits = 12

// metaUnhandled counts the deferrals in which a job has waited for a deploy. Those that its handler has asked
// for, and those for another host, must not shorten that wait.
const metaUnhandled = "unhandled"

// Unregistered decides a job whose type has no handler on any host.
func (p *Policy) Unregistered(job *Job) Decision { return p.unregistered(job, false) }

func (p *Policy) unregistered(job *Job, blocksKey bool) Decision {
	if p.skips(job) {
		return Decision{Verdict: VerdictDone, Outcome: OutcomeDiscarded, Reason: jobrun.ReasonUnregistered, Error: unregisteredText(job)}
	}
	return p.awaitDeploy(job, blocksKey, dead(jobrun.ReasonUnregistered, unregisteredText(job)))
}

func unregisteredText(job *Job) string { return "unregistered jobType: " + job.Type }

func ignores(patterns []string, jobType string) bool {
	return slices.ContainsFunc(patterns, func(pattern string) bool { return glob.Match(pattern, jobType) })
}

// ignored discards a job of one of EngineConfig.IgnoreTypes. It is counted and logged like a skipped one.
func ignored(job *Job) Decision {
	return Decision{Verdict: VerdictDone, Outcome: OutcomeDiscarded, Reason: jobrun.ReasonUnregistered, Error: "ignored jobType: " + job.Type}
}

// skips reports whether a job is discarded if no host has a handler for it.
func (p *Policy) skips(job *Job) bool { return p.SkipUnregistered || job.Optional }

// awaitDeploy defers a job that this code cannot run. It returns end once the job may wait no longer.
func (p *Policy) awaitDeploy(job *Job, blocksKey bool, end Decision) Decision {
	retry := p.retryFor(job.Type)
	if p.isSubscriber { // Few attempts for a failing event say nothing about how long a deploy takes.
		retry = DefaultRetryPolicy()
	}
	waits := 0
	if blocksKey { // The broker keeps the body of such a job, and counts only its deferrals.
		waits = job.Meta.Deferred()
	} else if counted := job.Meta.Get(metaUnhandled); counted != nil {
		waits = readCounter(counted)
	}
	mayBlock := p.isSubscriber && waits < maxBlockingWaits
	mayWait := !p.FailUnregistered && (!blocksKey || mayBlock) && waits < retry.MaxAttempts-1
	mayWait = mayWait || p.RetryUnregistered
	if !mayWait || job.Meta.Deferred() >= p.MaxDefers {
		return end
	}
	d := p.deferUnhandled(job, delayOf(Result{}, retry, waits+1, job), end.Error)
	d.Next.Meta.setCount(metaUnhandled, waits+1)
	return d
}

// handOver defers a job for the host that has its handler.
func (p *Policy) handOver(job *Job) Decision {
	deferrals := job.Meta.Deferred()
	if deferrals >= p.MaxDefers {
		return dead(jobrun.ReasonUnregistered, unregisteredText(job))
	}
	return p.deferUnhandled(job, min(time.Second<<min(deferrals, 6), maxHandoverDelay), unregisteredText(job))
}

func (p *Policy) deferUnhandled(job *Job, delay time.Duration, text string) Decision {
	d := p.deferred(job, Result{Status: StatusDefer, HasDelay: true, Delay: delay}, text)
	d.Reason = jobrun.ReasonUnregistered
	return d
}

// decideUnregistered may wait for a store; see Extension.HandledElsewhere.
func (t *task) decideUnregistered() Decision {
	policy := &t.settings.policy
	alone := policy.unregistered(t.job, t.retriesInPlace())
	for _, x := range t.settings.Extensions {
		if x.HandledElsewhere == nil {
			continue
		}
		isHandled, err := x.HandledElsewhere(t.job.Type, alone.Verdict != VerdictDefer)
		if err != nil {
			return policy.After(t.job, ResultOf(err))
		}
		if isHandled {
			return policy.handOver(t.job)
		}
	}
	return alone
}

// decideMisfit decides a job whose handler has returned a jobresult.Misfit. Such a job is wanted, so it is never skipped.
func (t *task) decideMisfit(err error) Decision {
	return t.settings.policy.awaitDeploy(t.job, t.retriesInPlace(), dead(jobrun.ReasonFailed, err.Error()))
}
