package retention

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/goconsumer/consumer/internal/engineapi/snapshot"
	"github.com/goconsumer/consumer/transport/amqp/internal/topology"
)

// Loss is a setting that can delete the messages of a queue.
type Loss struct {
	snapshot.Risk
	Queue string
	// Retention is set for limits on age and length, which delete messages even if
	// nothing fails and nobody reads the queue.
	Retention bool
}

// Losses lists the ways in which this queue of t can lose jobs.
func (s Settings) Losses(t topology.Topology, vhost string) []Loss {
	if s.Unknown != nil {
		return nil
	}
	var losses []Loss
	problems := s.problems(t)
	for _, name := range slices.Sorted(maps.Keys(problems)) {
		risk := s.risk(name, problems, vhost)
		retention := name == "x-message-ttl" || name == "x-expires" || strings.HasPrefix(name, "x-max-length")
		losses = append(losses, Loss{Risk: risk, Queue: s.Queue, Retention: retention})
	}
	return losses
}

// risk describes one of some problems, with the policy that causes it.
func (s Settings) risk(name string, problems map[string]string, vhost string) snapshot.Risk {
	risk := snapshot.Risk{Object: "queue " + s.Queue, Problem: problems[name], Fix: "recreate the queue with a safe value of " + name}
	if p, ok := s.policyBySetting[name]; ok {
		key := strings.TrimPrefix(name, "x-")
		risk.Problem += fmt.Sprintf(" (policy %q)", p.Name)
		risk.Fix = fmt.Sprintf("exclude the queue from the policy, or remove %s: %s", key, p.RemoveCommand(vhost, s.unsafeKeys(problems)...))
	}
	return risk
}

// unsafeKeys returns the policy keys that a fix removes. It includes those that harm only
// other queues, so that one suggested command does not undo another.
func (s Settings) unsafeKeys(problems map[string]string) (keys []string) {
	all := maps.Clone(problems)
	s.addDrops(all)
	for name := range all {
		keys = append(keys, strings.TrimPrefix(name, "x-"))
	}
	return keys
}

// problems maps each unsafe setting to its consequence.
func (s Settings) problems(t topology.Topology) map[string]string {
	problems := map[string]string{}
	if s.Arguments["durable"] == false {
		problems["durable"] = "the queue is not durable, so a broker restart deletes it"
	}
	if s.Arguments["auto_delete"] == true {
		problems["auto_delete"] = "auto_delete deletes the queue when its last consumer leaves"
	}
	if idle, set := s.Duration("x-expires"); set {
		problems["x-expires"] = fmt.Sprintf("x-expires deletes the whole queue when it is unused for %s", idle)
	}
	if s.Type() == topology.Quorum && s.Text("x-dead-letter-strategy") == "at-least-once" && !s.rejectsWhenFull() {
		problems["x-overflow"] = "x-overflow is not reject-publish, which disables at-least-once dead-lettering: a broker restart can lose expiring jobs"
	}
	// The job queue and the TTL queues pass dropped messages on to the next queue. A message
	// dropped by one of the other two leaves the topology, even with a dead-letter exchange.
	_, deadLetters := s.Arguments["x-dead-letter-exchange"]
	ttlQueue := t.Delay == topology.DelayTTL && s.Queue == t.TTLQueue
	switch {
	case ttlQueue && !deadLetters:
		problems["x-dead-letter-exchange"] = "without x-dead-letter-exchange, delayed jobs are dropped when they are due"
	case !ttlQueue && (!deadLetters || s.Queue == t.Dead || s.Queue == t.DelayQueue()):
		s.addDrops(problems)
	}
	return problems
}

// addDrops adds the settings that drop single messages.
func (s Settings) addDrops(problems map[string]string) {
	if ttl, set := s.Duration("x-message-ttl"); set {
		problems["x-message-ttl"] = fmt.Sprintf("messages expire: x-message-ttl drops them after %s", ttl)
	}
	for _, name := range []string{"x-max-length", "x-max-length-bytes"} {
		if limit, set := s.Number(name); set && !s.rejectsWhenFull() {
			problems[name] = fmt.Sprintf("%s: %d drops the oldest messages, because x-overflow is not reject-publish", name, limit)
		}
	}
	if limit, limited := s.DeliveryLimit(); limited && limit < MinDeliveryLimit {
		problems["x-delivery-limit"] = fmt.Sprintf("x-delivery-limit drops a job after %d redeliveries, which deploys and lost connections also cause", limit)
	}
}
