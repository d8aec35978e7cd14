package consumer

import (
	"context"
	"errors"

	"github.com/goconsumer/consumer/internal/feature/concurrency"
	"github.com/goconsumer/consumer/internal/wiring"
)

// KeyUsage is the load on one key of a [ConcurrencyLimit], across all workers: the jobs that are
// Running, those Waiting in a worker, and those Postponed at the broker.
//
// Its fields are:
//
//	Key       string // The job type or meta value, cut to 100 bytes. Empty without by, and for jobs that lack the value.
//	Running   int    // Jobs that have a permit.
//	Waiting   int    // Jobs that wait for a permit in a worker.
//	Postponed int    // Jobs that were postponed at the broker. Jobs that no worker has seen are not counted.
type KeyUsage = concurrency.KeyUsage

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
		return all[0].Keys, nil
	})
}
