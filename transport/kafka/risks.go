package kafka

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/transport"
	"github.com/goconsumer/consumer/transport/kafka/internal/cluster"
	"github.com/goconsumer/consumer/transport/kafka/internal/topics"
)

// auditChecks are the checks that audit performs.
func auditChecks() []string {
	return []string{topics.CheckRetention, topics.CheckCompaction, topics.CheckReplication}
}

// watchRisks reports settings that can lose jobs until the source closes. A check that
// fails leaves the last result in place.
func (s *source) watchRisks() {
	for running := true; running; running = cluster.Sleep(s.quit, s.driver.riskInterval) {
		if err := s.driver.withAdmin(s.quit, s.binding, s.checkRisks); err != nil && s.quit.Err() == nil {
			s.binding.Logger.Debug("kafka.audit", "error", err)
		}
	}
}

func (s *source) checkRisks(ctx context.Context, t topology, adm *kadm.Client) error {
	state, err := t.Describe(ctx, adm)
	if err != nil {
		return err
	}
	problems, err := s.driver.audit(ctx, s.binding, t, adm, state)
	if err != nil {
		return err
	}
	risks := map[string][]core.Risk{}
	for _, problem := range problems {
		if risk, ok := problem.Risk(); ok {
			risks[problem.Check] = append(risks[problem.Check], risk)
		}
	}
	for _, check := range auditChecks() {
		core.ReportRisks(s.notices, check, risks[check])
	}
	return nil
}

// audit checks the topic configs, and whether the backlog has used half of the job
// topic's retention time. It returns the config problems even with an error.
func (d *Driver) audit(ctx context.Context, b core.Binding, t topology, adm *kadm.Client, state topics.State) ([]topics.Problem, error) {
	problems, retention := t.Audit(state), state.Retention(t.Topic)
	if retention == 0 {
		return problems, nil
	}
	oldest, err := d.oldestUnfinished(ctx, b, t, adm)
	if err != nil || oldest.produced.IsZero() || time.Since(oldest.produced) < retention/2 {
		return problems, err
	}
	return append(problems, topics.Problem{Topic: t.Topic, Finding: transport.Finding{
		Check: topics.CheckRetention, Severity: transport.SeverityDataLoss,
		Message: fmt.Sprintf("the oldest unfinished job in topic %s is %s old, and retention.ms is %s",
			t.Topic, time.Since(oldest.produced).Round(time.Second), retention),
		Consequence: "Kafka deletes older jobs, finished or not",
		Fix:         "add workers, or run " + topics.AlterCommand(t.Topic, topics.ConfigRetentionTime, "-1"),
	}}), nil
}

// warnSkipped logs the number of records that a group skips by starting at ends. Kafka
// does not tell a new group from one whose offsets have expired.
func (t topology) warnSkipped(ctx context.Context, adm *kadm.Client, log *slog.Logger, ends kadm.Offsets) error {
	starts, err := adm.ListStartOffsets(ctx, t.Topic)
	if err = cmp.Or(err, starts.Error()); err != nil {
		return err
	}
	var skipped int64
	ends.Each(func(end kadm.Offset) { skipped += max(end.At-starts[t.Topic][end.Partition].Offset, 0) })
	if skipped > 0 {
		log.Warn("kafka.skipped", "topic", t.Topic, "group", t.Group, "skipped", skipped,
			"hint", "the group is new or its offsets have expired, and kafka.start is latest; to run these records, stop the group and reset its offsets")
	}
	return nil
}
