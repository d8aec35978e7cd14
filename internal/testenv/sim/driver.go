package sim

import (
	"cmp"
	"context"
	"errors"
	"math"
	"slices"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/core/drivertest"
	"github.com/goconsumer/consumer/internal/brokerops"
	"github.com/goconsumer/consumer/transport"
)

const drainBatch = 500

// Driver is a client of a broker on which move and empty work too.
type Driver struct {
	*drivertest.MemoryDriver
	broker *drivertest.Memory
}

// Connect returns a new client of a broker.
func Connect(broker *drivertest.Memory) Driver { return Driver{broker.Open(), broker} }

// Drain implements transport.Drainer. A batch that store refuses returns as ready, at the end of the queue.
func (d Driver) Drain(_ context.Context, b core.Binding, limit int, store func([]transport.StoredJob) error) error {
	for room := cmp.Or(limit, math.MaxInt); room > 0; {
		var batch []transport.StoredJob
		purged := d.broker.Purge(b.Queue, min(room, drainBatch))
		for _, message := range purged {
			batch = append(batch, transport.StoredJob{Body: message.Body, Key: message.Key, Due: message.Due})
		}
		if len(batch) == 0 {
			break
		}
		err := store(batch)
		if err != nil {
			partial, isPartial := errors.AsType[*brokerops.PartialError](err)
			for i, message := range purged {
				if !isPartial || !partial.Stored[i] {
					d.broker.Restore(b.Queue, message)
				}
			}
			return err
		}
		room -= len(batch)
	}
	return nil
}

// Search implements brokerops.Searcher for a broker with keyed queues, which stands for Redis or PostgreSQL.
func (d Driver) Search(_ context.Context, b core.Binding, visit func(transport.StoredJob) error) (err error) {
	if !d.broker.Capabilities().Keyed {
		return errors.ErrUnsupported
	}
	held := d.broker.Held(b.Queue)
	for _, body := range slices.Concat(held.Ready, held.InFlight) {
		err = cmp.Or(err, visit(transport.StoredJob{Body: body}))
	}
	for _, body := range held.Delayed {
		err = cmp.Or(err, visit(transport.StoredJob{Body: body, Due: time.Now().Add(time.Second)}))
	}
	return err
}
