package delay

import (
	"context"
	"errors"
	"time"

	goredis "github.com/redis/go-redis/v9"

	"github.com/goconsumer/consumer/internal/base/notify"
	"github.com/goconsumer/consumer/internal/base/wait"
	"github.com/goconsumer/consumer/transport/redis/internal/broker"
)

const (
	// wakeupBlockFactor lengthens BLPOP relative to BLMOVE. A dead connection may go
	// unnoticed for longer here, because it holds no job and polling covers a lost wake-up.
	wakeupBlockFactor = 3
	rewatchDelay      = 250 * time.Millisecond
)

// listen signals wakeups whenever the wake-up list gets an element, until ctx ends.
func (p *Promoter) listen(ctx context.Context, wakeups chan struct{}) {
	watch := p.Queue.NewWatch(p.Queue.Keys.Slot)
	defer watch.Close()
	for ctx.Err() == nil {
		existing, err := watch.Arm(ctx, p.Queue.Keys.Wakeup)
		switch {
		case errors.Is(err, broker.ErrNoTracking):
			p.popWakeups(ctx, wakeups)
			return
		case err != nil:
			wait.Sleep(ctx, rewatchDelay) // Run reports the outage
			continue
		case existing > 0:
			notify.Wake(wakeups)
		}
		if notify.Wait(ctx, watch.Changed()) {
			wait.Sleep(ctx, p.WakeOrder.Delay(0))
		}
	}
}

// popWakeups is listen for a server without CLIENT TRACKING. It needs a connection of its own.
func (p *Promoter) popWakeups(ctx context.Context, wakeups chan struct{}) {
	timeout, interrupt := wakeupBlockFactor*p.Block, broker.ByDisconnect
	if p.Unblock {
		interrupt = broker.ByUnblock
	}
	conn := broker.NewBlockingConn(p.Queue, timeout, interrupt, nil)
	defer conn.Close()
	for ctx.Err() == nil {
		var err error
		conn.Do(ctx.Done(), func(client *goredis.Client) {
			err = client.Do(ctx, "BLPOP", p.Queue.Keys.Wakeup, broker.Seconds(timeout)).Err()
		})
		if err == nil {
			notify.Wake(wakeups)
		} else if err != goredis.Nil {
			wait.Sleep(ctx, p.Poll) // Run reports the outage
		}
	}
}
