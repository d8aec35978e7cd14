package topics

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/goconsumer/consumer/transport/kafka/internal/cluster"
)

// replication returns the replication factor and min.insync.replicas for new topics.
func (t Set) replication(ctx context.Context, adm *cluster.Admin) (int16, map[string]*string, error) {
	factor := t.Replication
	if factor == 0 {
		metadata, err := adm.BrokerMetadata(ctx) // ListBrokers would also read all topics
		if err != nil {
			return 0, nil, cluster.Wrap("count the brokers", err)
		}
		factor = min(3, len(metadata.Brokers))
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
	var warnings []string
	for _, name := range slices.Sorted(maps.Keys(settings)) {
		detail := existing[name]
		if detail.Err != nil || len(detail.Partitions) == 0 || t.Declare == DeclareNone || t.OnlyReads(name) {
			continue
		}
		replicas := detail.Partitions.NumReplicas()
		switch inSync := parseInt32(settings[name][ConfigMinISR], 1); {
		case replicas < t.Replication:
			warnings = append(warnings, fmt.Sprintf("topic %s has %d replicas, but kafka.replication is %d: reassign its partitions to more brokers", name, replicas, t.Replication))
		case replicas >= 3 && inSync < 2:
			warnings = append(warnings, fmt.Sprintf("topic %s has %d replicas but acknowledges records that only one of them has: set its min.insync.replicas to 2", name, replicas))
		}
	}
	return warnings
}

// CheckAvailable returns an error if a topic does not exist or has partitions without a leader.
func CheckAvailable(existing kadm.TopicDetails, topic string) error {
	if !existing.Has(topic) {
		return errors.New("the topic does not exist: create it")
	}
	var offline []int32
	for _, number := range slices.Sorted(maps.Keys(existing[topic].Partitions)) {
		if existing[topic].Partitions[number].Leader < 0 {
			offline = append(offline, number)
		}
	}
	if len(offline) == 0 {
		return nil
	}
	return fmt.Errorf("partitions %v have no leader: their brokers are offline", offline)
}
