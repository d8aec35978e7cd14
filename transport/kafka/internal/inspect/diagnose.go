package inspect

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/goconsumer/consumer/internal/shared/setuperr"
	"github.com/goconsumer/consumer/transport"
	"github.com/goconsumer/consumer/transport/kafka/internal/cluster"
	"github.com/goconsumer/consumer/transport/kafka/internal/queue"
	"github.com/goconsumer/consumer/transport/kafka/internal/topics"
)

const permissionsFix = "grant the ACLs listed in docs/reference/kafka.md"

// Diagnose checks the broker versions, ACLs, topics and options of a queue.
func Diagnose(ctx context.Context, cfg *queue.Config, adm *cluster.Admin) ([]transport.Finding, error) {
	version, err := diagnoseVersion(ctx, cfg, adm)
	if err != nil {
		return nil, err
	}
	findings := []transport.Finding{version, diagnosePermissions(ctx, cfg, adm)}
	return slices.Concat(findings, diagnoseTopics(ctx, cfg, adm), diagnoseOptions(cfg)), nil
}

func passed(check, message string) transport.Finding {
	return transport.Finding{Check: check, Severity: transport.SeverityOK, Message: message}
}

func cannotRun(check, message, fix string) transport.Finding {
	return transport.Finding{Check: check, Severity: transport.SeverityError, Message: message, Consequence: "workers cannot run jobs", Fix: fix}
}

func diagnoseVersion(ctx context.Context, cfg *queue.Config, adm *cluster.Admin) (transport.Finding, error) {
	need := cluster.ClassicGroups()
	if cfg.Share {
		need = cluster.ShareGroups()
	} else if cfg.NextProtocol {
		need = cluster.NextGroups()
	}
	broker, err := cluster.FindOlderBroker(ctx, adm, need)
	if broker != nil {
		return cannotRun("version", fmt.Sprintf("broker %d is older than Kafka %s", broker.NodeID, need.Release),
			"upgrade Kafka; the default kafka.mode and kafka.protocol need 2.5"), nil
	}
	return passed("version", "all reachable brokers meet the minimum version, Kafka "+need.Release), err
}

// diagnosePermissions compares the operations that the brokers report as authorized
// with those that a worker needs.
func diagnosePermissions(ctx context.Context, cfg *queue.Config, adm *cluster.Admin) transport.Finding {
	const check = "permissions"
	ctx = kadm.WithAuthorizedOps(ctx)
	details, err := cfg.Existing(ctx, adm, topics.Search{})
	if err != nil {
		return cannotRun(check, err.Error(), permissionsFix)
	}
	described, err := cluster.DescribeGroup(ctx, adm, cfg.ConsumerGroup())
	if setuperr.Is(err) {
		return cannotRun(check, err.Error(), permissionsFix)
	}
	var missing []string
	require := func(resource string, granted []kadm.ACLOperation, op kadm.ACLOperation) {
		if len(granted) > 0 && !slices.Contains(granted, op) { // empty means not reported
			missing = append(missing, fmt.Sprintf("%s on %s", op, resource))
		}
	}
	require("group "+cfg.ConsumerGroup(), described.AuthorizedOperations, kadm.OpRead)
	for _, name := range cfg.Consumed(details) {
		require("topic "+name, details[name].AuthorizedOperations, kadm.OpRead)
	}
	for _, name := range append(cfg.Retries(), cfg.Dead()) {
		require("topic "+name, details[name].AuthorizedOperations, kadm.OpWrite)
	}
	if len(missing) > 0 {
		return cannotRun(check, "the user lacks "+strings.Join(missing, ", "), permissionsFix)
	}
	return passed(check, "no read or write permission is missing on the existing topics and group")
}

func diagnoseTopics(ctx context.Context, cfg *queue.Config, adm *cluster.Admin) (findings []transport.Finding) {
	state, err := cfg.Describe(ctx, adm, topics.Search{Tiers: true})
	if state.Details != nil {
		findings = append(findings, diagnoseExistence(cfg, state.Details)...)
		findings = append(findings, diagnosePartitions(ctx, cfg, adm, state.Details)...)
		findings = append(findings, diagnoseNeighbours(ctx, cfg, adm, state.Details)...)
	}
	var problems []topics.Problem
	if err == nil {
		problems, err = checkTopics(ctx, cfg, adm, state)
	}
	for _, problem := range problems {
		findings = append(findings, problem.Finding)
	}
	if err != nil {
		return append(findings, transport.Finding{Check: "topics", Severity: transport.SeverityWarning, Message: err.Error(),
			Consequence: "retention and replication were not fully checked", Fix: permissionsFix})
	}
	for _, name := range cfg.JobTopics(state.Details) {
		findings = append(findings, diagnoseJobTopic(cfg, state, name)...)
	}
	for _, check := range topicChecks() {
		if !slices.ContainsFunc(findings, func(f transport.Finding) bool { return f.Check == check }) {
			findings = append(findings, passed(check, "no existing topic has an unsafe "+check+" setting"))
		}
	}
	return findings
}

func diagnoseJobTopic(cfg *queue.Config, state topics.State, name string) (findings []transport.Finding) {
	retention := state.Retention(name)
	if retention > 0 {
		findings = append(findings, transport.Finding{Check: topics.CheckRetention, Severity: transport.SeverityInfo,
			Message:     fmt.Sprintf("topic %s keeps records for %s", name, retention),
			Consequence: "jobs that wait longer are deleted", Fix: "keep retention.ms above the longest backlog or outage"})
	}
	if cfg.OnlyReads(name) && len(state.Configs[name]) == 0 {
		findings = append(findings, transport.Finding{Check: topics.CheckRetention, Severity: transport.SeverityInfo,
			Message:     "the configs of topic " + name + " cannot be read",
			Consequence: "nothing warns before its retention deletes waiting jobs", Fix: "grant DESCRIBE_CONFIGS on the topic"})
	}
	if !cfg.Foreign && state.Details[name].Partitions.NumReplicas() == 1 {
		findings = append(findings, transport.Finding{Check: topics.CheckReplication, Severity: transport.SeverityWarning,
			Message:     "topic " + name + " has one replica",
			Consequence: "its jobs are lost if that broker's disk or host fails", Fix: "use three brokers and three replicas in production"})
	}
	return findings
}

func diagnoseExistence(cfg *queue.Config, details kadm.TopicDetails) []transport.Finding {
	const check = "topics"
	jobTopics := cfg.JobTopics(details)
	for _, name := range jobTopics {
		err := topics.CheckAvailable(details, name)
		if err != nil && details.Has(name) {
			return []transport.Finding{cannotRun(check, "topic "+name+": "+err.Error(), "start these brokers")}
		}
	}
	var findings []transport.Finding
	for _, warning := range cfg.MissingWarnings(details) {
		findings = append(findings, transport.Finding{Check: check, Severity: transport.SeverityWarning, Message: warning,
			Consequence: "workers wait, and are not ready while they have no topic at all", Fix: "check the name, or start the topic's producer"})
	}
	if cfg.Pattern != nil && len(jobTopics) > 0 {
		findings = append(findings, passed(check, "kafka.topic_pattern matches "+strings.Join(jobTopics, ", ")))
	}
	return append(findings, diagnoseOwned(cfg, details))
}

func diagnoseOwned(cfg *queue.Config, details kadm.TopicDetails) transport.Finding {
	const check = "topics"
	missing := slices.DeleteFunc(cfg.Owned(), details.Has)
	switch {
	case len(missing) == 0 && !cfg.OwnsJobTopic():
		return passed(check, "all retry and dead-letter topics exist")
	case len(missing) == 0:
		return passed(check, "all topics exist")
	case cfg.Declare == topics.DeclareAuto:
		return passed(check, fmt.Sprintf("%d topics will be created at the first start", len(missing)))
	default:
		return cannotRun(check, "missing topics: "+strings.Join(missing, ", "), "run consumer topology apply, or set kafka.declare: auto")
	}
}

// diagnoseOptions explains behaviour that follows from the options alone.
func diagnoseOptions(cfg *queue.Config) []transport.Finding {
	findings := []transport.Finding{{Check: "clock", Severity: transport.SeverityInfo, Message: "Kafka does not report its clock",
		Consequence: "delays are off by the clock difference between publishers and workers", Fix: "synchronise all hosts with NTP"}}
	if !cfg.Share && (cfg.InstanceID == "" || cfg.NextProtocol) {
		message := "kafka.static_id is not set"
		if cfg.InstanceID != "" {
			message = "with kafka.protocol: next, static_id only helps after a graceful shutdown"
		}
		findings = append(findings, transport.Finding{Check: "rejoin", Severity: transport.SeverityInfo, Message: message,
			Consequence: fmt.Sprintf("after a crash, a restarted worker waits up to %s, because the old member keeps its partitions until its session expires", cfg.SessionTimeout),
			Fix:         "set kafka.static_id to a stable name per host (with protocol: classic), or lower kafka.session_timeout"})
	}
	return findings
}
