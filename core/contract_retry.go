package core

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"time"

	"github.com/goconsumer/consumer/internal/base/rawjson"
)

// RetryType is a backoff strategy.
type RetryType string

// Backoff strategies. See RetryPolicy.Delay for the formulas.
const (
	RetryExponential RetryType = "exponential"
	RetryFixed       RetryType = "fixed"
	RetryLinear      RetryType = "linear"

	// retryKue is the exponential backoff of Kue, delay·(2ⁿ−1)/2. Only meta.backoff selects it.
	retryKue RetryType = "kue"
)

func (t RetryType) valid() bool {
	return t == RetryExponential || t == RetryFixed || t == RetryLinear
}

// RetryPolicy sets a job's attempt limit and backoff. The zero value means DefaultRetryPolicy;
// start from that to change individual fields.
type RetryPolicy struct {
	Type        RetryType     // "" = exponential
	MaxAttempts int           // number of attempts, including the first; 0 = 25
	BaseDelay   time.Duration // delay before the second attempt; 0 = at once, but see consumer.RetryPolicy
	Multiplier  float64       // exponential growth factor, at least 1; 0 = 2
	MaxDelay    time.Duration // cap before jitter; 0 = 6 h
	Jitter      float64       // adds up to this share of the delay; 0 = none, but see consumer.RetryPolicy
}

// DefaultRetryPolicy is exponential, 25 attempts, 1 s · 2ⁿ⁻¹ up to 6 h, jitter 0.2. Its first retries follow
// within seconds, and the last after 63 hours or more.
func DefaultRetryPolicy() RetryPolicy {
	return RetryPolicy{Type: RetryExponential, MaxAttempts: 25, BaseDelay: time.Second, Multiplier: 2, MaxDelay: 6 * time.Hour, Jitter: 0.2}
}

// WithDefaults returns DefaultRetryPolicy for the zero policy. Otherwise it applies defaults to
// zero fields, except BaseDelay and Jitter, for which zero is valid.
func (p RetryPolicy) WithDefaults() RetryPolicy {
	d := DefaultRetryPolicy()
	if p == (RetryPolicy{}) {
		return d
	}
	p.Type = cmp.Or(p.Type, d.Type)
	p.MaxAttempts = cmp.Or(p.MaxAttempts, d.MaxAttempts)
	p.Multiplier = cmp.Or(p.Multiplier, d.Multiplier)
	p.MaxDelay = cmp.Or(p.MaxDelay, d.MaxDelay)
	return p
}

// Validate returns one error per invalid field, joined. Each starts with the field's config key.
// It does not apply defaults; see WithDefaults.
func (p RetryPolicy) Validate() error {
	var errs []error
	invalid := func(format string, args ...any) {
		errs = append(errs, fmt.Errorf(format, args...))
	}
	if !p.Type.valid() {
		invalid("type must be exponential, fixed or linear, not %q", p.Type)
	}
	if p.MaxAttempts < 1 {
		invalid("max_attempts must be at least 1, not %d", p.MaxAttempts)
	}
	if p.BaseDelay < 0 {
		invalid("base_delay must not be negative (0s retries immediately), not %v", p.BaseDelay)
	}
	if !(p.Multiplier >= 1) || math.IsInf(p.Multiplier, 0) {
		invalid("multiplier must be finite and at least 1, not %v", p.Multiplier)
	}
	if p.MaxDelay <= 0 {
		invalid("max_delay must be above 0 (for no delay set base_delay to 0s), not %v", p.MaxDelay)
	}
	if !(p.Jitter >= 0) || math.IsInf(p.Jitter, 0) {
		invalid("jitter must be finite and at least 0 (0.2 adds up to 20%%), not %v", p.Jitter)
	}
	return errors.Join(errs...)
}

// Attempts is the smaller of the policy's and the job's limit, at least 1.
func (p RetryPolicy) Attempts(j *Job) int {
	limit := max(p.MaxAttempts, 1)
	if j.MaxAttempts > 0 {
		limit = min(limit, j.MaxAttempts)
	}
	return limit
}

// Delay returns the delay after attempt n, counted from 1: BaseDelay·Multiplierⁿ⁻¹ if exponential,
// BaseDelay·n if linear and BaseDelay if fixed. The delay is capped at MaxDelay, then multiplied
// by 1+Jitter·random, with random in [0,1).
//
// own, if not nil, is the job's backoff. It overrides Type and BaseDelay and uses a multiplier of
// 2. The result never overflows: 0 ≤ delay ≤ MaxDelay·(1+Jitter) for any n and policy.
func (p RetryPolicy) Delay(n int, own *Backoff, random float64) time.Duration {
	strategy, base, multiplier := p.Type, p.BaseDelay, p.Multiplier
	if own != nil {
		strategy, base, multiplier = own.Type, own.Delay, 2
	}
	if base <= 0 || p.MaxDelay <= 0 {
		return 0
	}
	delay := float64(base)
	steps := float64(max(n, 1))
	switch strategy {
	case RetryFixed:
	case RetryLinear:
		delay *= steps
	case retryKue:
		delay *= (math.Exp2(steps) - 1) / 2
	default:
		if multiplier > 1 { // lower ones, and NaN, would shrink the delay to nothing
			delay *= math.Pow(multiplier, steps-1)
		}
	}
	delay = min(delay, float64(p.MaxDelay))
	if p.Jitter > 0 && random > 0 {
		delay += delay * p.Jitter * min(random, 1)
	}
	return time.Duration(rawjson.Saturate(math.Round(delay)))
}
