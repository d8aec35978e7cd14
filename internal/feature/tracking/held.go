package tracking

import (
	"context"
	"errors"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/shared/setuperr"
	"github.com/goconsumer/consumer/transport"
)

// holder is a driver whose broker knows which messages the workers have.
type holder interface {
	HeldJobs(ctx context.Context, b core.Binding, visit func(transport.StoredJob)) error
}

// HeldIDs implements jobrecord.Host. Hosts with an earlier config may still work at a previous address.
func (h *trackerHost) HeldIDs(ctx context.Context, process string) (map[string]bool, error) {
	queues, err := h.feature.Queues.WithPrevious(ctx, process)
	if err != nil {
		return nil, errors.ErrUnsupported
	}
	ids := map[string]bool{}
	for _, queue := range queues {
		driver, _ := h.feature.Connections.CurrentDriver(queue.Transport) // The publish reports an error.
		broker, knows := driver.(holder)
		if !knows {
			return nil, errors.ErrUnsupported
		}
		parser := queue.Parser()
		err := broker.HeldJobs(ctx, h.feature.Binding(queue), func(stored transport.StoredJob) {
			job, err := parser.Parse(ctx, stored.Delivery())
			if err == nil {
				ids[job.ID] = true
			}
		})
		if setuperr.Is(err) { // A publisher's account need not be allowed to read the queue.
			return nil, errors.ErrUnsupported
		}
		if err != nil {
			return nil, err
		}
	}
	return ids, nil
}
