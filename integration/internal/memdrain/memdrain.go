// Package memdrain lets move and empty work on the in-memory broker.
package memdrain

import (
	"cmp"
	"context"
	"math"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/core/drivertest"
	"github.com/goconsumer/consumer/transport"
)

const batchSize = 500

// Driver is a client of the broker that is also a transport.Drainer.
type Driver struct {
	*drivertest.MemoryDriver
	broker *drivertest.Memory
}

// Open returns a new client.
func Open(broker *drivertest.Memory) Driver { return Driver{broker.Open(), broker} }

// Drain implements transport.Drainer. A batch that store refuses returns as ready, at the end of the queue.
func (d Driver) Drain(_ context.Context, b core.Binding, limit int, store func([]transport.StoredJob) error) error {
	for room := cmp.Or(limit, math.MaxInt); room > 0; {
		var batch []transport.StoredJob
		for _, message := range d.broker.Purge(b.Queue, min(room, batchSize)) {
			batch = append(batch, transport.StoredJob{Body: message.Body, Key: message.Key, Due: message.Due})
		}
		if len(batch) == 0 {
			break
		}
		if err := store(batch); err != nil {
			for _, job := range batch {
				d.broker.Push(b.Queue, job.Body)
			}
			return err
		}
		room -= len(batch)
	}
	return nil
}
