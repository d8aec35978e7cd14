package inspect

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/goconsumer/consumer/internal/shared/setuperr"
	"github.com/goconsumer/consumer/transport"
	"github.com/goconsumer/consumer/transport/internal/ownprefix"
	"github.com/goconsumer/consumer/transport/kafka/internal/cluster"
	"github.com/goconsumer/consumer/transport/kafka/internal/queue"
)

// diagnoseNeighbours checks a process that shares its topics with other programs.
func diagnoseNeighbours(ctx context.Context, cfg *queue.Config, adm *cluster.Admin, existing kadm.TopicDetails) (findings []transport.Finding) {
	// The check of permissions reports a topic whose offsets cannot be read.
	if err := cfg.CheckOwnership(ctx, adm, existing); setuperr.Is(err) {
		return []transport.Finding{cannotRun("names", err.Error(), "set own_prefix")}
	}
	if producer := cfg.ProducerAbove(existing); producer != "" {
		findings = append(findings, ownprefix.UnderProducerFinding(cfg.Dead(), producer))
	}
	if shared, isShared := FindSharedGroup(ctx, cfg, adm); isShared {
		findings = append(findings, shared)
	}
	lag, err := readLag(ctx, cfg, adm)
	if err != nil { // The other checks report it.
		return findings
	}
	if lag.openTransaction != "" {
		findings = append(findings, transport.Finding{Check: "transactions", Severity: transport.SeverityInfo,
			Message: lag.openTransaction, Consequence: "they cannot run until it ends", Fix: "if this lasts, check that producer"})
	}
	if cfg.Foreign && lag.retries > 0 && !HasWorker(ctx, cfg, adm) {
		slices.Sort(lag.retriesBehind)
		findings = append(findings, ownprefix.StrandedFinding(lag.retries, strings.Join(lag.retriesBehind, ", ")))
	}
	return findings
}

// FindSharedGroup finds a subscriber of another config in the same group. In a group that the user has chosen, that is
// no error, because a deploy that changes the queue looks the same.
func FindSharedGroup(ctx context.Context, cfg *queue.Config, adm *cluster.Admin) (_ transport.Finding, found bool) {
	found, _ = isGroupTaken(ctx, cfg, adm) // The check of permissions reports an error.
	found = found || hasOtherSubscriber(ctx, cfg, adm)
	return transport.Finding{Check: "subscribers", Severity: transport.SeverityWarning,
		Message:     fmt.Sprintf("group %s also has the workers of another queue than %s", cfg.Group, cfg.Topic),
		Consequence: "if they are another subscriber, each gets only some of the events", Fix: "give each subscriber its own kafka.group"}, found
}

// isGroupTaken reports whether the group has read the process's events for another queue, and not yet for this one.
func isGroupTaken(ctx context.Context, cfg *queue.Config, adm *cluster.Admin) (bool, error) {
	if len(cfg.Subscribed) == 0 {
		return false, nil
	}
	commits, err := cluster.Commits(ctx, adm, cfg.ConsumerGroup())
	if err != nil || commits[cfg.Due()] != nil {
		return false, cluster.Wrap("fetch the offsets of group "+cfg.Group, err)
	}
	read := slices.Collect(maps.Keys(commits))
	hasRun := slices.ContainsFunc(read, cfg.IsOthersDue) && slices.ContainsFunc(read, cfg.Subscribes)
	return hasRun || hasOtherSubscriber(ctx, cfg, adm), nil
}

// hasOtherSubscriber looks at the group's members. A subscriber is known by the due topic that it reads.
func hasOtherSubscriber(ctx context.Context, cfg *queue.Config, adm *cluster.Admin) bool {
	return len(cfg.Subscribed) > 0 && countReaders(ctx, cfg, adm, cfg.IsOthersDue) > 0 && countReaders(ctx, cfg, adm, cfg.Subscribes) > 0
}

// HasWorker reports whether a member of the group reads the due topic, as no other program's consumer does.
func HasWorker(ctx context.Context, cfg *queue.Config, adm *cluster.Admin) bool {
	return countReaders(ctx, cfg, adm, func(topic string) bool { return topic == cfg.Due() }) > 0
}
