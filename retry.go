package consumer

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/goconsumer/consumer/core"
)

// RetryPolicy says how often and when a job is retried.
//
// In a [QueueConfig], zero fields take their defaults, as missing keys do in a config file.
// The exception is Jitter: if BaseDelay is set, zero means none. For immediate retries, set
// BaseDelay to [NoDelay]. Zero has that effect only in a policy that spells out the default
// Type, Multiplier and MaxDelay.
//
// Its fields are:
//
//	Type        RetryType     // "" = exponential
//	MaxAttempts int           // number of attempts, including the first; 0 = 5
//	BaseDelay   time.Duration // delay before the second attempt; 0 = at once, but see consumer.RetryPolicy
//	Multiplier  float64       // exponential growth factor, at least 1; 0 = 2
//	MaxDelay    time.Duration // cap before jitter; 0 = 5 min
//	Jitter      float64       // adds up to this share of the delay; 0 = none
type RetryPolicy = core.RetryPolicy

// The values of RetryPolicy.Type.
const (
	RetryExponential = core.RetryExponential
	RetryFixed       = core.RetryFixed
	RetryLinear      = core.RetryLinear
)

// NoDelay is the RetryPolicy.BaseDelay of a [QueueConfig] that retries at once.
const NoDelay time.Duration = -1

// retryPolicy keeps the zero policy, so that a client that was told nothing about retries
// writes no attempt limit into its jobs and the worker's policy applies.
func (q QueueConfig) retryPolicy() RetryPolicy {
	if q.Retry == (RetryPolicy{}) {
		return q.Retry
	}
	return q.retryPolicyFrom(core.DefaultRetryPolicy())
}

// retryPolicyFrom returns the queue's policy, with the values of base in its zero fields.
func (q QueueConfig) retryPolicyFrom(base RetryPolicy) RetryPolicy {
	p, d := q.Retry, core.DefaultRetryPolicy()
	// In a copy of core.DefaultRetryPolicy, a zero BaseDelay was set on purpose.
	if p.Type == d.Type && p.Multiplier == d.Multiplier && p.MaxDelay == d.MaxDelay {
		p.BaseDelay = cmp.Or(p.BaseDelay, NoDelay)
	}
	return inheritRetry(p, base)
}

func (q QueueConfig) retryRules() (rules []core.RetryRule) {
	parent := q.retryPolicy().WithDefaults()
	for _, pattern := range slices.Sorted(maps.Keys(q.RetryTypes)) {
		rules = append(rules, core.RetryRule{Pattern: pattern, Policy: inheritRetry(q.RetryTypes[pattern], parent)})
	}
	return rules
}

// inheritRetry fills the zero fields of p from parent.
func inheritRetry(p, parent RetryPolicy) RetryPolicy {
	p.Type = cmp.Or(p.Type, parent.Type)
	p.MaxAttempts = cmp.Or(p.MaxAttempts, parent.MaxAttempts)
	p.Multiplier = cmp.Or(p.Multiplier, parent.Multiplier)
	p.MaxDelay = cmp.Or(p.MaxDelay, parent.MaxDelay)
	switch p.BaseDelay {
	case 0:
		p.BaseDelay = parent.BaseDelay
		p.Jitter = cmp.Or(p.Jitter, parent.Jitter)
	case NoDelay:
		p.BaseDelay = 0
	}
	return p
}
