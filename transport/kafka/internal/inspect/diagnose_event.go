package inspect

import (
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/goconsumer/consumer/internal/brokerops"
	"github.com/goconsumer/consumer/transport"
	"github.com/goconsumer/consumer/transport/kafka/internal/cluster"
	"github.com/goconsumer/consumer/transport/kafka/internal/queue"
	"github.com/goconsumer/consumer/transport/kafka/internal/topics"
)

// DiagnoseEvent is Diagnose for a topic of events.
func DiagnoseEvent(ctx context.Context, cfg *queue.Config, adm *cluster.Admin) ([]transport.Finding, error) {
	version, err := diagnoseVersion(ctx, cfg, adm)
	if err != nil {
		return nil, err
	}
	findings := []transport.Finding{version}
	cannotPublish := func(check, message, fix string) []transport.Finding {
		return append(findings, transport.Finding{Check: check, Severity: transport.SeverityError, Message: message, Consequence: "events cannot be published", Fix: fix})
	}
	e := cfg.Event()
	state, err := e.Describe(kadm.WithAuthorizedOps(ctx), adm)
	exists, granted := state.Details.Has(e.Name), state.Details[e.Name].AuthorizedOperations
	switch unavailable := topics.CheckAvailable(state.Details, e.Name); {
	case state.Details == nil:
		return cannotPublish("permissions", err.Error(), permissionsFix), nil
	case !exists && e.Declare == topics.DeclareAuto:
		return append(findings, passed("topics", "topic "+e.Name+" will be created at the first start")), nil
	case !exists:
		return cannotPublish("topics", "topic "+e.Name+" does not exist", "run consumer topology apply, or set kafka.declare: auto"), nil
	case unavailable != nil:
		return cannotPublish("topics", "topic "+e.Name+": "+unavailable.Error(), "start these brokers"), nil
	case len(granted) > 0 && !slices.Contains(granted, kadm.OpWrite): // Empty means not reported.
		// A service that only subscribes needs no such permission.
		findings = append(findings, transport.Finding{Check: "permissions", Severity: transport.SeverityWarning, Message: "the user lacks WRITE on topic " + e.Name,
			Consequence: "it cannot publish events", Fix: "if it is meant to, " + permissionsFix})
	}
	findings = append(findings, passed("topics", "topic "+e.Name+" exists"))
	for _, problem := range e.CheckSettings(state) {
		findings = append(findings, problem.Finding)
	}
	return slices.Concat(findings, diagnoseShortfalls(e.Shortfalls(state.Details)), diagnoseJobTopic(cfg, state, e.Name)), nil
}

func diagnoseShortfalls(all []brokerops.Shortfall) (findings []transport.Finding) {
	for _, shortfall := range all {
		findings = append(findings, transport.Finding{Check: "partitions", Severity: transport.SeverityWarning, Message: shortfall.Problem,
			Consequence: "only one worker for each partition gets jobs", Fix: shortfall.Fix})
	}
	return findings
}
