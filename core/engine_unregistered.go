package core

import "time"

// maxHandoverDelay caps the delay of a job that waits for another host. Each delivery is one more chance to reach it.
const maxHandoverDelay = time.Minute

// Unregistered decides a job whose type has no handler on any host.
func (p *Policy) Unregistered(job *Job) Decision { return p.unregistered(job, unregisteredFacts{}) }

// unregisteredFacts are what the engine knows about a job without a handler.
type unregisteredFacts struct {
	isHandledElsewhere bool
	blocksKey          bool
}

func (p *Policy) unregistered(job *Job, facts unregisteredFacts) Decision {
	text := "unregistered jobType: " + job.Type
	deferrals := job.Meta.Deferred()
	next := Result{Status: StatusDefer}
	mayWait := false
	switch {
	case facts.isHandledElsewhere:
		mayWait = true
		next.HasDelay = true
		next.Delay = min(time.Second<<min(deferrals, 6), maxHandoverDelay)
	case p.skips(job):
		return Decision{Verdict: VerdictDone, Outcome: OutcomeDiscarded, Reason: ReasonUnregistered, Error: text}
	case p.RetryUnregistered:
		mayWait = true
	case p.WaitUnregistered:
		retries := p.MaxAttempts(job.Type) - 1
		mayWait = deferrals < retries && !facts.blocksKey
	}
	if !mayWait || deferrals >= p.MaxDefers {
		return dead(ReasonUnregistered, text)
	}
	d := p.deferred(job, next, text)
	d.Reason = ReasonUnregistered
	return d
}

// skips reports whether a job is discarded if no host has a handler for it.
func (p *Policy) skips(job *Job) bool { return p.SkipUnregistered || job.Optional }

// decideUnregistered may wait for a store; see Extension.HandledElsewhere.
func (t *task) decideUnregistered() Decision {
	policy := &t.settings.policy
	facts := unregisteredFacts{blocksKey: policy.WaitUnregistered && t.retriesInPlace()}
	for _, x := range t.settings.Extensions {
		if x.HandledElsewhere == nil || facts.isHandledElsewhere {
			continue
		}
		isHandled, err := x.HandledElsewhere(t.job.Type)
		if err != nil {
			return policy.After(t.job, ResultOf(err))
		}
		facts.isHandledElsewhere = isHandled
	}
	return policy.unregistered(t.job, facts)
}
