package topics

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/goconsumer/consumer/transport/kafka/internal/cluster"
)

// replication returns the replication factor and min.insync.replicas for new topics.
func (t Set) replication(ctx context.Context, adm *kadm.Client) (int16, map[string]*string, error) {
	factor := t.Replication
	if factor == 0 {
		brokers, err := adm.ListBrokers(ctx)
		if err != nil {
			return 0, nil, cluster.Wrap("count the brokers", err)
		}
		factor = min(3, len(brokers))
	}
	inSync := "1"
	if factor >= 3 {
		inSync = "2"
	}
	return int16(factor), map[string]*string{ConfigMinISR: &inSync}, nil
}

// replicationWarnings describes topics that have fewer replicas than configured, or
// confirm records that only one replica has.
func (t Set) replicationWarnings(existing kadm.TopicDetails, settings map[string]map[string]string) []string {
	var weak []string
	for _, name := range slices.Sorted(maps.Keys(settings)) {
		detail := existing[name]
		if detail.Err != nil || len(detail.Partitions) == 0 || t.Declare == declareNone {
			continue
		}
		replicas := detail.Partitions.NumReplicas()
		switch inSync := numberOf(settings[name][ConfigMinISR], 1); {
		case replicas < t.Replication:
			weak = append(weak, fmt.Sprintf("topic %s has %d replicas where kafka.replication is %d: reassign its partitions to more brokers", name, replicas, t.Replication))
		case replicas >= 3 && inSync < 2:
			weak = append(weak, fmt.Sprintf("topic %s has %d replicas and confirms what only one of them has: set its min.insync.replicas to 2", name, replicas))
		}
	}
	return weak
}
