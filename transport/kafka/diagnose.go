package kafka

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/transport"
	"github.com/goconsumer/consumer/transport/kafka/internal/cluster"
	"github.com/goconsumer/consumer/transport/kafka/internal/topics"
)

var _ transport.Diagnoser = (*Driver)(nil)

const permissionsFix = "grant the ACLs listed in docs/transports/kafka.md"

// Diagnose implements transport.Diagnoser.
func (d *Driver) Diagnose(ctx context.Context, b core.Binding) (findings []transport.Finding, err error) {
	err = d.withAdmin(ctx, b, func(ctx context.Context, t topology, adm *kadm.Client) error {
		version, err := t.diagnoseVersion(ctx, adm)
		if err != nil {
			return err
		}
		findings = append(findings, version, t.diagnosePermissions(ctx, adm))
		findings = slices.Concat(findings, d.diagnoseTopics(ctx, b, t, adm), t.diagnoseOptions())
		return nil
	})
	return findings, err
}

func passed(check, message string) transport.Finding {
	return transport.Finding{Check: check, Severity: transport.SeverityOK, Message: message}
}

func cannotRun(check, message, fix string) transport.Finding {
	return transport.Finding{Check: check, Severity: transport.SeverityError, Message: message, Consequence: "workers cannot run jobs", Fix: fix}
}

func (t topology) diagnoseVersion(ctx context.Context, adm *kadm.Client) (finding transport.Finding, err error) {
	// The request version that first appeared in the oldest supported release.
	key, least, release := kmsg.JoinGroup, int16(7), "2.5"
	if t.options.Mode == ModeShare {
		key, least, release = kmsg.ShareFetch, shareVersion, "4.2"
	} else if t.options.Protocol == ProtocolNext {
		key, least, release = kmsg.ConsumerGroupHeartbeat, 1, "4.0"
	}
	finding = passed("version", "all reachable brokers meet the minimum version, Kafka "+release)
	err = cluster.EachBroker(ctx, adm, func(b kadm.BrokerApiVersions) error {
		if most, has := b.KeyMaxVersion(key.Int16()); !has || most < least {
			finding = cannotRun("version", fmt.Sprintf("broker %d is older than Kafka %s", b.NodeID, release),
				"upgrade Kafka; the default kafka.mode and kafka.protocol need 2.5")
		}
		return nil
	})
	return finding, err
}

// diagnosePermissions compares the operations that the brokers report as authorized
// with those that a worker needs.
func (t topology) diagnosePermissions(ctx context.Context, adm *kadm.Client) transport.Finding {
	const check = "permissions"
	ctx = kadm.WithAuthorizedOps(ctx)
	details, err := t.Existing(ctx, adm, false)
	if err != nil {
		return cannotRun(check, err.Error(), permissionsFix)
	}
	group, err := describeGroup(ctx, adm, t.ownerGroup())
	if core.IsSetup(err) {
		return cannotRun(check, err.Error(), permissionsFix)
	}
	var missing []string
	require := func(resource string, granted []kadm.ACLOperation, op kadm.ACLOperation) {
		if len(granted) > 0 && !slices.Contains(granted, op) { // empty means not reported
			missing = append(missing, fmt.Sprintf("%s on %s", op, resource))
		}
	}
	require("group "+t.ownerGroup(), group.AuthorizedOperations, kadm.OpRead)
	for _, name := range append(t.Retries(), t.Topic) {
		require("topic "+name, details[name].AuthorizedOperations, kadm.OpRead)
	}
	for _, name := range append(t.Retries(), t.Dead()) {
		require("topic "+name, details[name].AuthorizedOperations, kadm.OpWrite)
	}
	if len(missing) > 0 {
		return cannotRun(check, "the user lacks "+strings.Join(missing, ", "), permissionsFix)
	}
	return passed(check, "no read or write permission is missing on the existing topics and group")
}

func (d *Driver) diagnoseTopics(ctx context.Context, b core.Binding, t topology, adm *kadm.Client) (findings []transport.Finding) {
	state, err := t.Describe(ctx, adm)
	if state.Details != nil {
		findings = append(findings, t.diagnoseExistence(state.Details))
	}
	var problems []topics.Problem
	if err == nil {
		problems, err = d.audit(ctx, b, t, adm, state)
	}
	for _, problem := range problems {
		findings = append(findings, problem.Finding)
	}
	if err != nil {
		return append(findings, transport.Finding{Check: "topics", Severity: transport.SeverityWarning, Message: err.Error(),
			Consequence: "retention and replication were not fully checked", Fix: permissionsFix})
	}
	if retention := state.Retention(t.Topic); retention > 0 {
		findings = append(findings, transport.Finding{Check: topics.CheckRetention, Severity: transport.SeverityInfo,
			Message:     fmt.Sprintf("topic %s keeps records for %s", t.Topic, retention),
			Consequence: "jobs that wait longer are deleted", Fix: "keep retention.ms above the longest backlog or outage"})
	}
	if state.Details[t.Topic].Partitions.NumReplicas() == 1 {
		findings = append(findings, transport.Finding{Check: topics.CheckReplication, Severity: transport.SeverityWarning,
			Message:     "topic " + t.Topic + " has one replica",
			Consequence: "its jobs are lost if that broker's disk or host fails", Fix: "use three brokers and three replicas in production"})
	}
	for _, check := range auditChecks() {
		if !slices.ContainsFunc(findings, func(f transport.Finding) bool { return f.Check == check }) {
			findings = append(findings, passed(check, "no existing topic has an unsafe "+check+" setting"))
		}
	}
	return findings
}

func (t topology) diagnoseExistence(details kadm.TopicDetails) transport.Finding {
	const check = "topics"
	if err := unreadable(details, t.Topic); err != nil && details.Has(t.Topic) {
		return cannotRun(check, "topic "+t.Topic+": "+err.Error(), "start these brokers")
	}
	switch missing := slices.DeleteFunc(t.All(), details.Has); {
	case len(missing) == 0:
		return passed(check, "all topics exist")
	case t.options.Declare == DeclareAuto:
		return passed(check, fmt.Sprintf("%d topics will be created at the first start", len(missing)))
	default:
		return cannotRun(check, "missing topics: "+strings.Join(missing, ", "), "run consumer topology apply, or set kafka.declare: auto")
	}
}

// diagnoseOptions explains behaviour that follows from the options alone.
func (t topology) diagnoseOptions() []transport.Finding {
	findings := []transport.Finding{{Check: "clock", Severity: transport.SeverityInfo, Message: "Kafka does not report its clock",
		Consequence: "delays are off by the clock difference between publishers and workers", Fix: "synchronise all hosts with NTP"}}
	o := t.options
	if o.Mode == ModeGroup && (o.StaticID == "" || o.Protocol == ProtocolNext) {
		message := "kafka.static_id is not set"
		if o.StaticID != "" {
			message = "with kafka.protocol: next, static_id only helps after a graceful shutdown"
		}
		findings = append(findings, transport.Finding{Check: "rejoin", Severity: transport.SeverityInfo, Message: message,
			Consequence: fmt.Sprintf("after a crash, a restarted worker waits up to %s, because the old member keeps its partitions until its session expires", o.SessionTimeout),
			Fix:         "set kafka.static_id to a stable name per host (with protocol: classic), or lower kafka.session_timeout"})
	}
	if o.Start == StartLatest {
		findings = append(findings, transport.Finding{Check: "start", Severity: transport.SeverityWarning, Message: "kafka.start is latest",
			Consequence: "if the group has no members for offsets.retention.minutes (7 days by default), waiting jobs are skipped",
			Fix:         "remove kafka.start once the group has run"})
	}
	return findings
}
