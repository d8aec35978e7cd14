package amqp

import (
	"math"
	"time"

	amqp091 "github.com/rabbitmq/amqp091-go"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/core/tier"
	"github.com/goconsumer/consumer/transport/amqp/internal/broker"
	"github.com/goconsumer/consumer/transport/amqp/internal/confirm"
)

// tiers keeps delayed jobs in the queue's own TTL queues, one for each step of the
// ladder, which dead-letter into the due store. What is shorter than the smallest
// step goes to the due store at once.
type tiers struct {
	topology topology
	ladder   tier.Ladder
}

func newTiers(t topology) *tiers {
	ladder, _ := t.options.ladder() // check has refused what is none
	return &tiers{topology: t, ladder: ladder}
}

// ladder is the one of delay_tiers.
func (o Options) ladder() (tier.Ladder, error) {
	if len(o.DelayTiers) == 0 {
		return tier.NewLadder(tier.Default())
	}
	return tier.NewLadder(o.DelayTiers)
}

// dueStore is the queue whose jobs are due soon.
func (t topology) dueStore() string { return t.queue + ".delay" }

func (t topology) tierQueue(step time.Duration) string {
	return t.dueStore() + "." + tier.Name(step)
}

// tierSlack is how much longer than what remains a tier may be. A job that is due in
// a tier's very time, or comes out of one with a whole number of them to go, has lost
// some milliseconds on its way here; without slack it would go through all the
// smaller ones instead. So much later, and a hop, it may come.
const tierSlack = 20 * time.Millisecond

func (s *tiers) step(left time.Duration) time.Duration {
	return s.ladder.Place(min(left, math.MaxInt64-tierSlack) + tierSlack) // others may write any due time
}

// soon implements places.
func (s *tiers) soon(left time.Duration) bool { return s.step(left) == 0 }

// address implements places.
func (s *tiers) address(p *confirm.Request, left time.Duration) {
	if step := s.step(left); step > 0 {
		p.Key = s.topology.tierQueue(step)
		return
	}
	p.Key = s.topology.dueStore()
}

// declare implements places.
func (s *tiers) declare(c *broker.Conn) error {
	if err := s.topology.own(c, s.topology.dueStore(), s.topology.storeArguments()); err != nil {
		return err
	}
	for _, step := range s.ladder.Steps() {
		if err := s.topology.own(c, s.topology.tierQueue(step), s.arguments(step)); err != nil {
			return err
		}
	}
	return nil
}

// arguments are those of a tier's queue. A quorum queue dead-letters at least once,
// which needs reject-publish; a classic one cannot.
func (s *tiers) arguments(step time.Duration) amqp091.Table {
	args := s.topology.storeArguments()
	args["x-message-ttl"] = step.Milliseconds()
	args["x-dead-letter-exchange"] = ""
	args["x-dead-letter-routing-key"] = s.topology.dueStore()
	if s.topology.options.QueueType == QueueQuorum {
		args["x-dead-letter-strategy"] = "at-least-once"
		args["x-overflow"] = "reject-publish"
	}
	return args
}

// support implements places.
func (s *tiers) support() (core.Support, []string) {
	if s.topology.options.QueueType == QueueClassic {
		return core.SupportEmulated, []string{
			"classic queues dead-letter at most once: a broker that is killed can lose delayed jobs; with queue_type: quorum it can't",
		}
	}
	return core.SupportEmulated, nil
}
