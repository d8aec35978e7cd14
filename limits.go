package consumer

import (
	"context"
	"errors"

	"github.com/goconsumer/consumer/internal/feature/concurrency"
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
// A key can take a second to appear. The client needs the limit in its own configuration;
// otherwise the error matches errors.ErrUnsupported.
func (c *Client) BusiestKeys(ctx context.Context, queue string) ([]KeyUsage, error) {
	return onService(c, func(service *wiring.Service) ([]KeyUsage, error) {
		if queue == "" {
			return nil, errors.New("the queue name is empty")
		}
		all, err := service.Concurrency.List(ctx, queue)
		if err != nil {
			return nil, err
		}
		return convertAll(all[0].Keys, func(k concurrency.KeyUsage) KeyUsage { return KeyUsage(k) }), nil
	})
}
