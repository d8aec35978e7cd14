package delay

import (
	"context"
	"sync"
	"time"

	amqp091 "github.com/rabbitmq/amqp091-go"

	"github.com/goconsumer/consumer/internal/base/notify"
	"github.com/goconsumer/consumer/internal/base/wait"
	"github.com/goconsumer/consumer/transport/amqp/internal/broker"
	"github.com/goconsumer/consumer/transport/amqp/internal/topology"
)

// Each worker renews once per keepAliveInterval times the number of workers, so that the
// broker's load does not grow with the fleet.
const (
	keepAliveInterval    = 2 * time.Second
	maxKeepAliveInterval = time.Minute
)

// keepAliveGrace is how long Close waits for a call.
const keepAliveGrace = time.Second

// KeepAlive keeps the tier queues of one source in use. They have no consumers, so an expires
// policy would delete them with their jobs. Policies are invisible over AMQP, so it always runs.
//
// Its calls can close their connection: RabbitMQ 3.10 answers basic.get with INTERNAL_ERROR while
// another host is creating the queue. They therefore use one that carries nothing else. If it breaks,
// the round is repeated on a private connection, and so are later rounds until one completes. One
// source's broken tier thus cannot keep the others from renewing theirs.
//
// The calls have no timeout: a slow tier must not close the connection. Set the exported fields
// before Start.
type KeepAlive struct {
	Shared *broker.Shared
	Dialer *broker.Dialer
	// Name is what the broker shows for a private connection.
	Name     string
	Topology topology.Topology
	Expires  func() time.Duration // the shortest known expiry, or 0

	cancel  context.CancelFunc
	done    chan struct{} // closed when the goroutine has ended
	ch      *amqp091.Channel
	private bool // the last round broke its connection

	mu sync.Mutex
	// taken is the connection from Shared.Take, or nil.
	taken *broker.Conn
}

// Start connects and renews in the background.
func (k *KeepAlive) Start(ctx context.Context) error {
	if _, err := k.sharedConn(ctx); err != nil {
		return err
	}
	running, cancel := context.WithCancel(context.Background())
	k.cancel = cancel
	k.done = make(chan struct{})
	go k.run(running)
	return nil
}

func (k *KeepAlive) run(ctx context.Context) {
	defer close(k.done)
	defer k.leave(context.Background())
	defer k.closeChannel()
	for {
		interval := min(keepAliveInterval*time.Duration(max(k.round(ctx), 1)), maxKeepAliveInterval)
		if limit := k.Expires(); limit > 0 {
			interval = min(interval, max(limit/3, 100*time.Millisecond))
		}
		if !wait.Sleep(ctx, interval) {
			return
		}
	}
}

// round renews all tiers and returns the number of workers, or 0. After a failure the next round
// tries again.
func (k *KeepAlive) round(ctx context.Context) (workers int) {
	if !k.private {
		c, err := k.sharedConn(ctx)
		if err != nil {
			return 0
		}
		workers, k.private = k.renewAll(ctx, c)
	}
	if !k.private || ctx.Err() != nil {
		return workers
	}
	k.closeChannel()
	// The dial below fails if the broker allows no further connection. The next round must then use the shared one.
	k.private = false
	_ = k.Dialer.Do(ctx, k.Name, func(c *broker.Conn) error {
		defer context.AfterFunc(ctx, c.Kill)()
		workers, k.private = k.renewAll(ctx, c)
		return nil
	})
	return workers
}

// renewAll makes the calls of one round. broken says that c could not carry them all.
func (k *KeepAlive) renewAll(ctx context.Context, c *broker.Conn) (workers int, broken bool) {
	use := func(call func() error) {
		var err error
		if k.ch == nil || k.ch.IsClosed() {
			k.ch, err = c.AMQP.Channel()
		}
		if err == nil && ctx.Err() == nil {
			_ = call() // publishers report a missing tier
		}
		broken = broken || err != nil || c.Closed()
	}
	use(func() error {
		q, err := k.ch.QueueDeclarePassive(k.Topology.DelayQueue(), true, false, false, false, nil)
		workers = q.Consumers
		return err
	})
	for _, step := range k.Topology.Ladder.Steps() {
		use(func() error { return renew(k.ch, k.Topology.TierQueue(step), k.Topology.QueueType) })
	}
	return workers, broken
}

// renew resets a queue's expiry timer. A quorum queue does that for basic.get but not for
// a declare. Closing the channel returns the message to the head with its TTL unchanged.
func renew(ch *amqp091.Channel, queue, queueType string) error {
	if queueType == topology.Classic {
		return broker.CheckQueue(queue)(ch)
	}
	if _, got, err := ch.Get(queue, false); !got {
		return err
	}
	return ch.Close()
}

// sharedConn returns the shared connection, and replaces one that has ended.
func (k *KeepAlive) sharedConn(ctx context.Context) (*broker.Conn, error) {
	k.mu.Lock()
	c := k.taken
	k.mu.Unlock()
	if c != nil && !c.Closed() {
		return c, nil
	}
	k.leave(ctx)
	k.ch = nil
	c, err := k.Shared.Take(ctx)
	k.mu.Lock()
	defer k.mu.Unlock()
	k.taken = c
	return c, err
}

func (k *KeepAlive) leave(ctx context.Context) {
	k.mu.Lock()
	c := k.taken
	k.taken = nil
	k.mu.Unlock()
	if c != nil {
		k.Shared.Release(ctx, c)
	}
}

func (k *KeepAlive) closeChannel() {
	if k.ch != nil {
		_ = k.ch.Close() // fails only if its connection has ended
		k.ch = nil
	}
}

// Close stops renewing. A call that hangs ends with its answer, or with the shared connection.
func (k *KeepAlive) Close(ctx context.Context) {
	k.cancel()
	ctx, cancel := context.WithTimeout(ctx, keepAliveGrace)
	defer cancel()
	if !notify.Wait(ctx, k.done) {
		k.leave(ctx)
	}
}
