package retention

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/goconsumer/consumer/internal/shared/setuperr"
	"github.com/goconsumer/consumer/transport"
	"github.com/goconsumer/consumer/transport/kafka/internal/cluster"
	"github.com/goconsumer/consumer/transport/kafka/internal/inspect"
	"github.com/goconsumer/consumer/transport/kafka/internal/queue"
	"github.com/goconsumer/consumer/transport/kafka/internal/topics"
)

// Check finds the finished records that the group's workers should have deleted by now, and says why they stay.
func Check(ctx context.Context, cfg *queue.Config, adm *cluster.Admin) (findings []transport.Finding, _ error) {
	all, err := findExpired(ctx, cfg, adm, overdue)
	if len(all) == 0 || !inspect.HasWorker(ctx, cfg, adm) {
		return nil, err
	}
	var undeleted []string
	for _, e := range all {
		readers, err := readersOf(ctx, cfg, adm, e.topic)
		if err != nil && !setuperr.Is(err) {
			return findings, err
		}
		behind := e.groupsBehind(readers)
		if len(behind) == 0 {
			undeleted = append(undeleted, e.topic.Topic)
			continue
		}
		findings = append(findings, finding(
			fmt.Sprintf("topic %s keeps records beyond the brokers' default retention, because group %s has not finished them", e.topic.Topic, strings.Join(behind, " and group ")),
			"run that group; if it is retired, restart the hosts without its process, and delete the group and its topic QUEUE.GROUP"+topics.StateSuffix))
	}
	if len(undeleted) > 0 {
		findings = append(findings, finding(
			"the workers have not deleted the finished records beyond the brokers' default retention in topic "+strings.Join(undeleted, ", "),
			"grant them DELETE there, and the other ACLs of the role cleaner in docs/reference/kafka.md; they try again each hour"))
	}
	return findings, nil
}

func finding(message, fix string) transport.Finding {
	return transport.Finding{Check: topics.CheckRetention, Severity: transport.SeverityWarning, Message: message, Consequence: "the brokers' disks fill up", Fix: fix}
}

// groupsBehind returns the groups that keep the oldest record of a partition.
func (e expired) groupsBehind(all readers) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(all)), func(group string) bool {
		for number, start := range e.start {
			if all[group][number] <= start {
				return false
			}
		}
		return true
	})
}
