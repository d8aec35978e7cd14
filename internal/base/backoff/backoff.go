// Package backoff computes the pauses of the framework's own retry and polling loops. The delays
// between the attempts of a job are the user's choice and come from core.RetryPolicy.
package backoff

import (
	"math/rand/v2"
	"time"
)

// Policy is a pause that starts at First and doubles with each failure until it reaches Limit.
// Neither may be negative.
type Policy struct{ First, Limit time.Duration }

// Delay returns the pause after the given number of consecutive failures, counted from 1. It is a
// random duration in the upper half of Step, so that hosts that failed together do not retry
// together.
func (p Policy) Delay(failures int) time.Duration {
	step := p.Step(failures)
	return step/2 + rand.N(step/2+1)
}

// Step is Delay without the random part, for a pause that must be exact. A count below 1 is
// treated as 1.
func (p Policy) Step(failures int) time.Duration {
	doublings := max(failures, 1) - 1
	if p.First > p.Limit>>doublings { // shifting First instead could overflow
		return p.Limit
	}
	return p.First << doublings
}
