package config

import (
	"time"

	"github.com/goconsumer/consumer/transport/schema"
)

// CircuitBreaker holds back the jobs of a key that keep failing. The zero value is no breaker.
type CircuitBreaker struct {
	By            string
	Failures      int
	ProbeInterval time.Duration
	Grace         time.Duration
}

// DefaultCircuitBreaker has the values of a section without keys.
var DefaultCircuitBreaker = CircuitBreaker{Failures: 5, ProbeInterval: 5 * time.Second, Grace: 5 * time.Minute}

// Enabled reports whether there is a breaker.
func (c CircuitBreaker) Enabled() bool { return c.Failures > 0 }

// HoldsJobs reports whether a setting of p can keep a due job from starting.
func (p *Process) HoldsJobs() bool { return p.NeedsState() || p.CircuitBreaker.Enabled() }

func circuitBreakerKey() schema.Key {
	d := DefaultCircuitBreaker
	return schema.Key{Name: "circuit_breaker", Optional: true, Doc: "Hold back jobs while the service that they call is failing.", Keys: []schema.Key{
		{Name: "by", Type: schema.Checked(checkKeyBy), Doc: "Give each job type (type) or each value of a key (meta.tenantId, payload.tenant.id) its own breaker."},
		{Name: "failures", Type: positive(), Default: d.Failures, Doc: "Jobs that fail in a row before the breaker opens."},
		{Name: "probe_interval", Type: schema.Duration(10 * time.Millisecond), Default: d.ProbeInterval,
			Doc: "Time between the trial jobs (probes) of an open breaker. After a probe succeeds, jobs resume gradually over twice this time."},
		{Name: "grace", Type: schema.Duration(time.Millisecond), Default: d.Grace, Doc: "For this long after the breaker opens, a failed probe does not use an attempt."},
	}}
}

func (p *Process) loadCircuitBreaker() {
	s := p.section.at("circuit_breaker")
	if !s.exists() {
		return
	}
	p.CircuitBreaker = CircuitBreaker{
		By: get[string](s, "by"), Failures: get[int](s, "failures"),
		ProbeInterval: get[time.Duration](s, "probe_interval"), Grace: get[time.Duration](s, "grace"),
	}
}
