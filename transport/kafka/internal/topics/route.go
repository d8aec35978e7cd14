package topics

import (
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/transport/kafka/internal/message"
)

// tierSlack is how much a tier may exceed the remaining delay. A delay of exactly one tier
// has shrunk by some milliseconds when it is routed, and would otherwise pass through all
// smaller tiers.
const tierSlack = 20 * time.Millisecond

// Route sets the topic and due time of a delayed record. left is the time until due.
func (t Set) Route(r *kgo.Record, due time.Time, left time.Duration) {
	t.RouteDue(r, due)
	if step := t.Ladder.Place(left + tierSlack); step > 0 {
		r.Topic = t.Tier(step)
	}
}

// RouteDue routes a record straight to the due topic. A crash during a move between tiers
// duplicates the record, which must not happen to a suspected poison job.
func (t Set) RouteDue(r *kgo.Record, due time.Time) {
	message.SetDue(r, due)
	r.Topic = t.Due()
}

// Successor returns the retry or dead letter that replaces a settled record, or nil if it is done.
func (t Set) Successor(item *core.Settlement, r *kgo.Record) (next *kgo.Record) {
	switch item.Verdict {
	case core.VerdictRetry, core.VerdictDefer:
		next = message.NextAttempt(r, item.Next)
		t.Route(next, time.Now().Add(item.Delay), item.Delay)
	case core.VerdictRelease:
		next = message.NextAttempt(r, item.Next)
		t.RouteDue(next, time.Now())
	case core.VerdictDead:
		next = message.DeadLetter(item.D, r, item.Dead)
		next.Topic = t.Dead()
	}
	return next
}

// PoisonDelay delays the copy of a job that may crash its worker, so that the original is
// committed or acknowledged first. A crash before that would leave both, with separate attempts.
const PoisonDelay = 250 * time.Millisecond

// IsolatedCopy returns the copy of a suspected poison job that runs alone.
func (t Set) IsolatedCopy(r *kgo.Record, body []byte) *kgo.Record {
	c := message.NextAttempt(r, body)
	message.AddHeader(c, message.HeaderIsolated, "1")
	t.RouteDue(c, time.Now().Add(PoisonDelay))
	return c
}

// RequeuedCopy returns a share group's record for the due topic. Any number of redeliveries counts
// as one crash, because each delivery after the first was meant to be requeued and not run.
func (t Set) RequeuedCopy(r *kgo.Record, redeliveries int) *kgo.Record {
	c, due := message.Copy(r, r.Value), time.Now()
	if t.Foreign {
		message.AddHeader(c, message.HeaderUndecoded, "1")
	}
	if redeliveries > 0 {
		message.AddHeader(c, message.HeaderRedeliveries, "1")
		due = due.Add(PoisonDelay)
	}
	t.RouteDue(c, due)
	return c
}
