package amqp

import (
	"strconv"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/transport/amqp/internal/broker"
	"github.com/goconsumer/consumer/transport/amqp/internal/confirm"
)

// ttl keeps delayed jobs in one existing queue, from which the broker moves them to
// the work queue after the queue's own TTL or the job's delay, whichever is shorter,
// and not before the jobs in front of it. What comes back early goes there again.
type ttl struct {
	topology topology
}

// soon implements places.
func (s *ttl) soon(time.Duration) bool { return false }

// maxExpiration is more than anybody waits, and less than what RabbitMQ refuses: 100 years.
const maxExpiration = 10 * 365 * 24 * time.Hour

// address implements places.
func (s *ttl) address(p *confirm.Request, left time.Duration) {
	p.Key = s.topology.options.DelayQueue
	p.Msg.Expiration = strconv.FormatInt(wholeMillis(min(left, maxExpiration)), 10)
}

// declare implements places: the queue is somebody else's.
func (s *ttl) declare(c *broker.Conn) error {
	t := s.topology
	if t.options.Declare == DeclareNone {
		return nil
	}
	err := broker.OnChannel(c, broker.CheckQueue(t.options.DelayQueue))
	if broker.IsNotFound(err) {
		return core.Setupf("process %s: amqp.delay_queue %q does not exist: create it with x-dead-letter-exchange and x-dead-letter-routing-key that lead to queue %q, or use amqp.delay: tiers", t.process, t.options.DelayQueue, t.queue)
	}
	if err != nil {
		return t.sort("queue", t.options.DelayQueue, err)
	}
	return nil
}

// support implements places.
func (s *ttl) support() (core.Support, []string) {
	queue := s.topology.options.DelayQueue
	return core.SupportWeaker, []string{
		"delay: ttl: a job waits behind those that are in front of it in " + queue + ", so that it can be late by as much as the queue's TTL, or as the longest delay where it has none",
		"delay: ttl: whether " + queue + " dead-letters to this process's queue cannot be seen: if not, retries and delayed jobs go elsewhere or are dropped",
		"delay: ttl: unless " + queue + " is a quorum queue with x-dead-letter-strategy at-least-once, jobs that expire while the broker stops or is killed can be lost",
	}
}
