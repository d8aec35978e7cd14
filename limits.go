package consumer

import (
	"context"
	"time"

	"github.com/goconsumer/consumer/internal/feature/concurrency"
	"github.com/goconsumer/consumer/internal/feature/keylimit"
	"github.com/goconsumer/consumer/internal/ops/limits"
	"github.com/goconsumer/consumer/internal/wiring"
)

// KeyUsage is the load on one key of a [ConcurrencyLimit], across all workers.
type KeyUsage struct {
	// The job type or the value of the key, cut to 100 bytes. Empty without By, and for jobs that lack the value.
	Key string `json:"key"`
	// Jobs that have a permit.
	Running int `json:"running"`
	// Jobs that wait for a permit in a worker.
	Waiting int `json:"waiting"`
	// Jobs that were postponed at the broker. Jobs that no worker has seen are not counted.
	Postponed int `json:"postponed"`
}

// BusiestKeys returns up to 50 keys of a queue's [ConcurrencyLimit] that have jobs, busiest first.
// A key can take a second to appear. For a queue without that limit, the error matches errors.ErrUnsupported.
func (c *Client) BusiestKeys(ctx context.Context, queue string) ([]KeyUsage, error) {
	return onService(withoutTx(c), func(service *wiring.Service) ([]KeyUsage, error) {
		p, err := limits.Process(ctx, service.ForLimits(), queue)
		if err != nil {
			return nil, err
		}
		keys, err := service.Concurrency.Busiest(ctx, p, "")
		if err != nil {
			return nil, err
		}
		return convertAll(keys, func(k concurrency.KeyUsage) KeyUsage {
			return KeyUsage{Key: k.Key, Running: k.Running, Waiting: k.Waiting, Postponed: k.Postponed}
		}), nil
	})
}

// KeyLimit has the limits of one key, such as a tenant. A zero field stands for the queue's own setting.
type KeyLimit struct {
	// Concurrency replaces the Limit of the queue's [ConcurrencyLimit].
	Concurrency int
	// Rate replaces the Limit of the queue's [RateLimit].
	Rate int
	// Per is the period of Rate. It defaults to the Per that the queue has at the time of the call.
	Per time.Duration
}

// SetKeyLimit gives one key of a queue its own limits, in place of any that it had. All workers apply them within
// seconds, and they last until [Client.ResetKeyLimit]. key is the value that By selects, with a number as its digits.
//
// The client need not repeat the worker's [QueueConfig] once that worker has started. If the queue has no such limit
// with a By, the error matches errors.ErrUnsupported.
func (c *Client) SetKeyLimit(ctx context.Context, queue, key string, limit KeyLimit) error {
	return changeKeyLimit(ctx, c, queue, key, &limit)
}

// ResetKeyLimit returns a key to the limits of its queue. It is no error if the key has none of its own.
func (c *Client) ResetKeyLimit(ctx context.Context, queue, key string) error {
	return changeKeyLimit(ctx, c, queue, key, nil)
}

// changeKeyLimit resets a key if limit is nil. It keeps the service out of the methods that users' packages inline.
func changeKeyLimit(ctx context.Context, c *Client, queue, key string, limit *KeyLimit) error {
	if limit == nil {
		return useService(c, func(service *wiring.Service) error { return limits.Reset(ctx, service.ForLimits(), queue, key) })
	}
	return useService(c, func(service *wiring.Service) error {
		return limits.Set(ctx, service.ForLimits(), queue, key, keylimit.Value(*limit))
	})
}

// KeyLimits returns all keys of a queue that have their own limits.
func (c *Client) KeyLimits(ctx context.Context, queue string) (map[string]KeyLimit, error) {
	return onService(withoutTx(c), func(service *wiring.Service) (map[string]KeyLimit, error) {
		p, err := limits.Process(ctx, service.ForLimits(), queue)
		if err != nil {
			return nil, err
		}
		values, err := service.KeyLimits.Read(ctx, p.Name)
		if err != nil {
			return nil, err
		}
		all := make(map[string]KeyLimit, len(values))
		for key, value := range values {
			all[key] = KeyLimit(value)
		}
		return all, nil
	})
}
