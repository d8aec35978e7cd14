package consumer

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/goconsumer/consumer/core"
)

// RetryPolicy says how often and when a job is retried.
//
// In a [QueueConfig], a field that is not set keeps its default, as a missing key does in a config file: 25 attempts over more
// than two days, with delays that double from 1 s up to 6 h, and a jitter of 0.2. For zero, use [NoDelay] and [NoJitter].
type RetryPolicy = core.RetryPolicy

// The values of RetryPolicy.Type.
const (
	RetryExponential = core.RetryExponential
	RetryFixed       = core.RetryFixed
	RetryLinear      = core.RetryLinear
)

const (
	// NoDelay is the RetryPolicy.BaseDelay of a [QueueConfig] that retries at once.
	NoDelay time.Duration = -1
	// NoJitter is the RetryPolicy.Jitter of a [QueueConfig] whose delays are exact.
	NoJitter float64 = -1
)

// Retry gives the type of a [Define] its retry policy. The worker that has the definition's handler applies it to every
// job of the type, from any publisher. A field that is not set comes from the queue's policy, and an entry
// for the type in QueueConfig.RetryTypes, or in retry_types of the config file, replaces the whole policy.
func Retry(policy RetryPolicy) PublishOption {
	return func(d *draft) error {
		if !d.isInDefine {
			return errRetryOutsideDefine
		}
		d.retry = &policy
		return nil
	}
}

var errRetryOutsideDefine = errors.New("consumer.Retry applies to a whole job type: pass it to Define, and use Attempts for one job")

// definedWith marks the options of Define.
func definedWith(options []PublishOption) []PublishOption {
	if len(options) == 0 {
		return nil
	}
	mark := func(isInDefine bool) []PublishOption {
		return []PublishOption{func(d *draft) error {
			d.isInDefine = isInDefine
			return nil
		}}
	}
	return slices.Concat(mark(true), options, mark(false))
}

// registerRetry follows the registration of a handler, and takes its error.
func registerRetry(r *core.Registry, jobType string, options []PublishOption, err error) error {
	d := &draft{Outgoing: core.Outgoing{Job: new(core.Job)}}
	for _, apply := range options {
		if errors.Is(apply(d), errRetryOutsideDefine) { // A publish reports any other error.
			err = errors.Join(err, errRetryOutsideDefine)
		}
	}
	if err != nil || d.retry == nil {
		return err
	}
	if err := validateRetry(inheritRetry(*d.retry, core.DefaultRetryPolicy())); err != nil {
		return fmt.Errorf("the retry policy of %q: %w", jobType, err)
	}
	r.SetRetry(jobType, func(queue RetryPolicy) RetryPolicy { return inheritRetry(*d.retry, queue) })
	return nil
}

// retryPolicy keeps the zero policy, which tells a client that only the workers know theirs.
func (q QueueConfig) retryPolicy() RetryPolicy {
	if q.Retry == (RetryPolicy{}) {
		return q.Retry
	}
	return inheritRetry(q.Retry, core.DefaultRetryPolicy())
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
	p.BaseDelay = cmp.Or(p.BaseDelay, parent.BaseDelay)
	p.Multiplier = cmp.Or(p.Multiplier, parent.Multiplier)
	p.MaxDelay = cmp.Or(p.MaxDelay, parent.MaxDelay)
	p.Jitter = cmp.Or(p.Jitter, parent.Jitter)
	if p.BaseDelay == NoDelay {
		p.BaseDelay = 0
	}
	if p.Jitter == NoJitter {
		p.Jitter = 0
	}
	return p
}
