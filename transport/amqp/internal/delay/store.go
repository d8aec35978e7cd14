// Package delay stores delayed jobs at the broker and moves them to the job queue when
// they are due.
package delay

import (
	"context"
	"math"
	"strconv"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/transport/amqp/internal/confirm"
	"github.com/goconsumer/consumer/transport/amqp/internal/message"
	"github.com/goconsumer/consumer/transport/amqp/internal/topology"
)

const (
	// tierSlack is how far a tier may overshoot the due time. Without it, a delay equal to a
	// tier would lose a few milliseconds in transit and pass through all smaller tiers.
	tierSlack = 20 * time.Millisecond
	// maxPluginDelay is the plugin's limit. It routes longer delays immediately.
	maxPluginDelay = math.MaxUint32 * time.Millisecond
	// maxExpiration is below the 100 years at which RabbitMQ rejects a message.
	maxExpiration = 10 * 365 * 24 * time.Hour
)

// Store publishes delayed jobs. It is safe for concurrent use.
type Store struct {
	topology  topology.Topology
	publisher *confirm.Publisher
}

// NewStore returns a store that publishes on l with the given confirm timeout.
func NewStore(t topology.Topology, l *confirm.Lease, timeout time.Duration) *Store {
	return &Store{topology: t, publisher: confirm.NewPublisher(l, timeout, t.DeclareDelays)}
}

// Add stores a job that is due after delay. It sets r's exchange and routing key.
func (s *Store) Add(r *confirm.Request, delay time.Duration) { s.send(r, time.Now().Add(delay), delay) }

// Close waits for pending confirms until ctx ends.
func (s *Store) Close(ctx context.Context) { s.publisher.Close(ctx) }

func (s *Store) send(r *confirm.Request, due time.Time, left time.Duration) {
	r.Msg.Headers[message.HeaderDue] = message.DueHeader(due)
	s.route(r, left)
	s.publisher.Send(r)
}

// route chooses where a job waits. A job that returns before it is due is routed again.
func (s *Store) route(r *confirm.Request, left time.Duration) {
	switch t := &s.topology; t.Delay {
	case topology.DelayPlugin:
		r.Exchange = t.PluginExchange()
		r.Key = t.Jobs()
		r.NotMandatory = true
		if left > maxPluginDelay {
			r.Key = t.DelayQueue()
			left = maxPluginDelay
		}
		r.Msg.Headers["x-delay"] = ceilMillis(left)
	case topology.DelayTTL:
		r.Key = t.TTLQueue
		r.Msg.Expiration = strconv.FormatInt(ceilMillis(min(left, maxExpiration)), 10)
	default:
		if t.QueueType == topology.Quorum {
			message.SuspendPriority(&r.Msg)
		}
		r.Key = t.DelayQueue()
		if step := s.step(left); step > 0 {
			r.Key = t.TierQueue(step)
		}
	}
}

func (s *Store) step(left time.Duration) time.Duration {
	return s.topology.Ladder.Place(min(left, math.MaxInt64-tierSlack) + tierSlack) // producers may write any due time
}

// soon reports whether a wait is shorter than every tier, so that it is spent in memory.
func (s *Store) soon(left time.Duration) bool {
	return s.topology.Delay == topology.DelayTiers && s.step(left) == 0
}

func ceilMillis(d time.Duration) int64 { return int64((d + time.Millisecond - 1) / time.Millisecond) }

// Support returns how well t supports delays, and its limits as sentences.
func Support(t topology.Topology) (core.Support, []string) {
	switch {
	case t.Delay == topology.DelayPlugin:
		return core.SupportNative, []string{
			"delay: plugin: a delayed job is stored on one node and confirmed up to 5s before it is on disk, so a broker crash can lose it; disabling the plugin loses all delayed jobs",
		}
	case t.Delay == topology.DelayTTL:
		return core.SupportWeaker, []string{
			"delay: ttl: a job waits behind earlier jobs in " + t.TTLQueue + ", so it can be late by up to the queue's TTL or, without one, the longest delay",
			"delay: ttl: whether " + t.TTLQueue + " dead-letters to this process's queue is not checked: if it does not, retries and delayed jobs are misrouted or dropped",
			"delay: ttl: unless " + t.TTLQueue + " is a quorum queue with x-dead-letter-strategy at-least-once, jobs that expire while the broker stops or is killed can be lost",
		}
	case t.QueueType == topology.Classic:
		return core.SupportEmulated, []string{
			"classic queues dead-letter at most once, so a broker crash can lose delayed jobs; queue_type: quorum prevents that",
		}
	}
	return core.SupportEmulated, nil
}
