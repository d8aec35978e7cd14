package retention

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/goconsumer/consumer/internal/engineapi/snapshot"
	"github.com/goconsumer/consumer/transport/amqp/internal/topology"
)

const delayedRetry = "x-delayed-retry-type"

// knownKeys are the policy keys whose effect on jobs is known. Each release of RabbitMQ and each plugin may add others.
var knownKeys = []string{
	// The driver judges the values of these.
	"expires", "message-ttl", "max-length", "max-length-bytes", "overflow", "delivery-limit", "consumer-timeout",
	"dead-letter-exchange", "dead-letter-routing-key", "dead-letter-strategy",
	"delayed-retry-type", "delayed-retry-min", "delayed-retry-max",
	// These choose where and how a queue is stored, and how it fails over.
	"queue-mode", "queue-version", "max-in-memory-length", "max-in-memory-bytes", "queue-leader-locator", "queue-master-locator",
	"target-group-size", "member-placement-tag", "consumer-disconnected-timeout",
	"ha-mode", "ha-params", "ha-sync-mode", "ha-sync-batch-size", "ha-promote-on-shutdown", "ha-promote-on-failure",
	// These only bring messages in.
	"federation-upstream", "federation-upstream-set", "federation-upstream-pattern",
	// These apply only to exchanges or streams.
	"alternate-exchange", "shards-per-node", "routing-key",
	"max-age", "initial-cluster-size", "stream-max-segment-size-bytes", "stream-filter-size-bytes",
}

// DelaysReturns reports whether the queue holds back a message that a consumer has returned.
func (s Settings) DelaysReturns() bool {
	kind := s.Text(delayedRetry)
	return s.Type() == topology.Quorum && kind != "" && kind != "disabled"
}

// Doubts lists the settings of all queues that hold jobs back, or whose effect is unknown.
func (r Report) Doubts(vhost string) (risks []snapshot.Risk) {
	for _, s := range r.Queues {
		doubts := s.doubts()
		for _, name := range slices.Sorted(maps.Keys(doubts)) {
			risks = append(risks, s.risk(name, doubts, vhost))
		}
	}
	return risks
}

// doubts maps each such setting to its consequence.
func (s Settings) doubts() map[string]string {
	doubts := map[string]string{}
	for name := range s.policyBySetting {
		key := strings.TrimPrefix(name, "x-")
		if !slices.Contains(knownKeys, key) {
			doubts[name] = fmt.Sprintf("the key %q is not known to be harmless to jobs", key)
		}
	}
	if s.DelaysReturns() {
		doubts[delayedRetry] = delayedRetry + " holds back returned messages, so jobs run late, and dead letters are hidden after each read"
	}
	return doubts
}
