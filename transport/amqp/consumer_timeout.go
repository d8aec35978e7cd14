package amqp

import (
	"math"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/transport/amqp/internal/retention"
)

// consumerTimeout is RabbitMQ's default consumer_timeout: how long it waits for an ack before it
// closes the channel. AMQP does not reveal the configured value.
const consumerTimeout = 30 * time.Minute

// longestHold returns half of the shortest consumer timeout of some queues. The other half is for the work
// until a job's next checkpoint.
func longestHold(queues []retention.Settings) time.Duration {
	shortest := time.Duration(math.MaxInt64)
	for _, queue := range queues {
		timeout, _ := queue.Duration("x-consumer-timeout")
		if timeout <= 0 {
			timeout = consumerTimeout
		}
		shortest = min(shortest, timeout)
	}
	return shortest / 2
}

// mayTimeOut reports whether a delivery may stay unacknowledged for the given time. With a
// fixed prefetch, that includes the handlers of the jobs fetched before it.
func mayTimeOut(b core.Binding, o Options, timeout time.Duration) bool {
	rounds := time.Duration(1 + o.Prefetch/max(b.Concurrency, 1))
	if b.Content == core.ContentForeign {
		// Such a process consumes two queues, and each has the whole prefetch.
		rounds *= 2
	}
	return b.Timeout <= 0 || b.Timeout >= timeout/rounds
}

func warnConsumerTimeout(b core.Binding, o Options) {
	if mayTimeOut(b, o, consumerTimeout) {
		b.Logger.Warn("deliveries may stay unsettled for longer than RabbitMQ's consumer_timeout, which redelivers all jobs of this process: lower handler_timeout or amqp.prefetch, or raise consumer_timeout at the server",
			"queue", b.Queue, "handler_timeout", b.Timeout, "prefetch", o.Prefetch, "concurrency", b.Concurrency, "default_consumer_timeout", consumerTimeout)
	}
}
