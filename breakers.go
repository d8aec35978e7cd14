package consumer

import (
	"cmp"
	"context"
	"time"

	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/feature/breaker"
	"github.com/goconsumer/consumer/internal/shared/jobresult"
	"github.com/goconsumer/consumer/internal/wiring"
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

// BreakerStatus describes one circuit breaker.
type BreakerStatus struct {
	Process string `json:"process"`
	// It is "type" or a key, and empty if the whole queue has one breaker.
	By string `json:"by,omitempty"`
	// The job type or the value of the key. Empty without By, and for jobs that lack the value.
	Key string `json:"key"`
	// One of open, recovering and closed.
	State string `json:"state"`
	// One of failures, retry_after and operator.
	Cause string `json:"cause,omitempty"`
	// The latest error, or the operator's note.
	Detail string `json:"detail,omitempty"`
	// The job that had that error. Its record has the whole text.
	JobID string    `json:"job_id,omitempty"`
	Since time.Time `json:"since,omitzero"`
	// When the next probe may start.
	ProbeAt time.Time `json:"probe_at,omitzero"`
	// A probe is running.
	Probing bool `json:"probing,omitempty"`
	// End of a recovery, or of the time that an operator has set.
	Until time.Time `json:"until,omitzero"`
	// Only in the reply to a change: why the key may match no job.
	Warning string `json:"warning,omitempty"`
}

func breakerStatusOf(in breaker.Status) BreakerStatus {
	return BreakerStatus{
		Process: in.Process, By: in.By, Key: in.Key, State: string(in.State), Cause: string(in.Cause), Detail: in.Detail,
		JobID: in.JobID, Since: in.Since, ProbeAt: in.ProbeAt, Probing: in.Probing, Until: in.Until, Warning: in.Warning,
	}
}

// BreakerOptions are the optional parts of [Client.OpenBreaker] and [Client.CloseBreaker].
type BreakerOptions struct {
	// For keeps the breaker open or closed for this time.
	For time.Duration
	// Note is shown to other operators.
	Note string
}

// Breakers returns those breakers of a queue that are open, recovering or held closed. An empty name
// selects all queues. The client needs the [CircuitBreaker] in its own configuration.
func (c *Client) Breakers(ctx context.Context, queue string) ([]BreakerStatus, error) {
	return onService(c, func(service *wiring.Service) ([]BreakerStatus, error) {
		all, err := service.Breakers.List(ctx, queue)
		return convertAll(all, breakerStatusOf), err
	})
}

// OpenBreaker pauses the jobs of one key on all workers, until [Client.CloseBreaker] or for the given
// time. The key is empty for a breaker without By. If it may match no job, the status has a Warning.
func (c *Client) OpenBreaker(ctx context.Context, queue, key string, options BreakerOptions) (BreakerStatus, error) {
	return onService(c, func(service *wiring.Service) (BreakerStatus, error) {
		changed, err := service.Breakers.Open(ctx, breaker.Change{Process: queue, Key: &key, For: options.For, Note: options.Note})
		return breakerStatusOf(changed), err
	})
}

// CloseBreaker lets the jobs of one key start again. With a time, failures do not open the breaker until then.
func (c *Client) CloseBreaker(ctx context.Context, queue, key string, options BreakerOptions) (BreakerStatus, error) {
	return onService(c, func(service *wiring.Service) (BreakerStatus, error) {
		changed, err := service.Breakers.Close(ctx, breaker.Change{Process: queue, Key: &key, For: options.For, Note: options.Note})
		return breakerStatusOf(changed), err
	})
}
