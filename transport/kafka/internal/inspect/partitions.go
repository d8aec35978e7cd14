package inspect

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/goconsumer/consumer/internal/base/slicex"
	"github.com/goconsumer/consumer/transport"
	"github.com/goconsumer/consumer/transport/kafka/internal/cluster"
	"github.com/goconsumer/consumer/transport/kafka/internal/queue"
	"github.com/goconsumer/consumer/transport/kafka/internal/topics"
)

// jobPartitions counts the partitions of the job topics. It is 0 for a share group, whose members share partitions.
func jobPartitions(cfg *queue.Config, existing kadm.TopicDetails) (n int) {
	if cfg.Share {
		return 0
	}
	return slicex.Sum(busyTopics(cfg, existing), func(name string) int { return len(existing[name].Partitions) })
}

// busyTopics leaves out a subscriber's own topic, whose partitions do not help with a backlog of events.
func busyTopics(cfg *queue.Config, existing kadm.TopicDetails) []string {
	hasOwnTopic := len(cfg.Subscribed) > 0 && !cfg.HasSeveral() && !cfg.Subscribes(cfg.Topic)
	return slices.DeleteFunc(cfg.JobTopics(existing), func(name string) bool { return hasOwnTopic && name == cfg.Topic })
}

// diagnosePartitions reports workers that cannot get a partition, or that a second one could not.
func diagnosePartitions(ctx context.Context, cfg *queue.Config, adm *cluster.Admin, existing kadm.TopicDetails) []transport.Finding {
	const check = "partitions"
	if shortfalls := cfg.Shortfalls(existing); shortfalls != nil {
		return diagnoseShortfalls(shortfalls)
	}
	partitions, names := jobPartitions(cfg, existing), busyTopics(cfg, existing)
	takesDefault := !cfg.Share && cfg.OwnsJobTopic() && !existing.Has(cfg.Topic) && len(cfg.Sized()) == 0
	if takesDefault {
		return []transport.Finding{{Check: check, Severity: transport.SeverityInfo,
			Message:     "topic " + cfg.Topic + " will get the brokers' num.partitions, which is 1 by default",
			Consequence: "only one worker for each partition gets jobs", Fix: "set kafka.partitions to at least the number of workers"}}
	}
	if partitions == 0 {
		return nil
	}
	workers := countReaders(ctx, cfg, adm, cfg.IsJobTopic)
	finding := transport.Finding{
		Check: check, Severity: transport.SeverityInfo,
		Message:     fmt.Sprintf("the partition count of %s is %d, and the number of workers is %d", strings.Join(names, ", "), partitions, workers),
		Consequence: "only one worker for each partition gets jobs",
		Fix:         topics.AddPartitionsAdvice(names[0], max(2*workers, 2*partitions, cfg.Partitions)),
	}
	if len(existing[cfg.Due()].Partitions) <= partitions {
		finding.Fix += "; do the same for " + cfg.Due()
	}
	if cfg.OnlyReads(names[0]) && !cfg.Subscribes(names[0]) {
		finding.Fix = "raise concurrency, or ask the topic's owner for more partitions"
	}
	switch {
	case workers > partitions:
		finding.Severity = transport.SeverityWarning
	case partitions > 1:
		finding = passed(check, finding.Message)
	}
	findings := []transport.Finding{finding}
	due := len(existing[cfg.Due()].Partitions)
	if due > 0 && due < min(workers, partitions) {
		findings = append(findings, transport.Finding{
			Check: check, Severity: transport.SeverityWarning,
			Message:     fmt.Sprintf("the partition count of %s is %d, and the number of workers is %d", cfg.Due(), due, workers),
			Consequence: "only one worker for each partition gets retries and delayed jobs",
			Fix:         fmt.Sprintf("run kafka-topics.sh --bootstrap-server HOST:PORT --alter --topic %s --partitions %d", cfg.Due(), partitions),
		})
	}
	return findings
}

// countReaders counts the members of the consumer group that subscribe to a wanted topic.
func countReaders(ctx context.Context, cfg *queue.Config, adm *cluster.Admin, isWanted func(topic string) bool) (n int) {
	name := cfg.ConsumerGroup()
	classic, _ := cluster.DescribeGroup(ctx, adm, name) // The check of permissions reports an error.
	for _, m := range classic.Members {
		subscription, isConsumer := m.Join.AsConsumer()
		if isConsumer && slices.ContainsFunc(subscription.Topics, isWanted) {
			n++
		}
	}
	next, _ := adm.DescribeConsumerGroups(ctx, name) // Older brokers have no such groups.
	for _, m := range next[name].Members {
		if slices.ContainsFunc(m.SubscribedTopics, isWanted) {
			n++
		}
	}
	return n
}
