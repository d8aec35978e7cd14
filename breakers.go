package consumer

import (
	"cmp"
	"time"

	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/shared/jobresult"
)

// CircuitBreaker holds back a queue's jobs while the service that they call is failing. Workers
// that share a state store share their breakers.
type CircuitBreaker struct {
	// By gives each job type ("type") or each value of a key ("meta.tenantId", "payload.tenant.id") its own breaker.
	By string
	// Failures is the number of jobs that fail in a row before the breaker opens. The default is 5.
	Failures int
	// ProbeInterval is the time between two probes. The default is 5 s.
	ProbeInterval time.Duration
	// Grace is how long after the breaker opens a failed probe uses no attempt. The default is 5 min.
	Grace time.Duration
}

func (c *CircuitBreaker) settings() config.CircuitBreaker {
	if c == nil {
		return config.CircuitBreaker{}
	}
	d := config.DefaultCircuitBreaker
	return config.CircuitBreaker{
		By: c.By, Failures: cmp.Or(c.Failures, d.Failures), ProbeInterval: cmp.Or(c.ProbeInterval, d.ProbeInterval), Grace: cmp.Or(c.Grace, d.Grace),
	}
}

// Hold is [DeferAfter] for a service that has asked for a pause, as with Retry-After. If the queue
// has a [CircuitBreaker], all jobs of the same key wait for delay.
func Hold(delay time.Duration, cause error) error { return jobresult.Hold(delay, cause) }
