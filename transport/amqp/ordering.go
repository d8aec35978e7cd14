package amqp

import (
	"sync"

	amqp091 "github.com/rabbitmq/amqp091-go"

	"github.com/goconsumer/consumer/transport/amqp/internal/broker"
	"github.com/goconsumer/consumer/transport/amqp/internal/topology"
)

// orderLock elects the one source that consumes with ordering: queue and foreign content. A single
// active consumer cannot do that, because there are two queues and one has another owner's
// arguments. The lock is an exclusive queue, so it ends with the connection, as the deliveries do.
// It is safe for concurrent use.
type orderLock struct {
	topology topology.Topology

	mu    sync.Mutex
	owner *broker.Conn
}

// acquire reports whether c holds the lock, and takes it if it is free.
func (l *orderLock) acquire(c *broker.Conn) (bool, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.owner == c {
		return true, nil
	}
	// The broker logs each refused lock, so a standby first looks for the owner's consumer.
	q, err := broker.QueueState(c, l.topology.Jobs())
	if err != nil || q.Consumers > 0 {
		return false, err
	}
	err = broker.OnChannel(c, broker.LockQueue(l.topology.LockQueue()))
	switch {
	case broker.Code(err) == amqp091.ResourceLocked:
		return false, nil
	case err != nil:
		return false, l.topology.Explain(topology.KindQueue, l.topology.LockQueue(), err)
	}
	l.owner = c
	return true, nil
}
