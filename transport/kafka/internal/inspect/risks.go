package inspect

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/wait"
	"github.com/goconsumer/consumer/internal/engineapi/snapshot"
	"github.com/goconsumer/consumer/internal/shared/riskcheck"
	"github.com/goconsumer/consumer/transport"
	"github.com/goconsumer/consumer/transport/kafka/internal/cluster"
	"github.com/goconsumer/consumer/transport/kafka/internal/queue"
	"github.com/goconsumer/consumer/transport/kafka/internal/topics"
)

// eventCheckFailed is the log event for a check of the topics that could not finish.
const eventCheckFailed = "kafka.audit"

// topicChecks are the checks that checkTopics performs.
func topicChecks() []string {
	return []string{topics.CheckRetention, topics.CheckCompaction, topics.CheckReplication}
}

// WatchRisks reports settings that can lose jobs until ctx ends. A check that fails leaves the
// last result in place.
func WatchRisks(ctx context.Context, cfg *queue.Config, n core.Notices) {
	check := func(ctx context.Context, adm *cluster.Admin) error { return reportRisks(ctx, cfg, adm, n) }
	for running := true; running; running = wait.Sleep(ctx, cfg.RiskInterval) {
		if err := cfg.WithAdmin(ctx, check); err != nil && ctx.Err() == nil {
			cfg.Binding.Logger.Debug(eventCheckFailed, "error", err)
		}
	}
}

func reportRisks(ctx context.Context, cfg *queue.Config, adm *cluster.Admin, n core.Notices) error {
	state, err := cfg.Describe(ctx, adm, topics.Periodic())
	if err != nil {
		return err
	}
	problems, err := checkTopics(ctx, cfg, adm, state)
	if err != nil {
		return err
	}
	risks := map[string][]snapshot.Risk{}
	for _, problem := range problems {
		if risk, ok := problem.Risk(); ok {
			risks[problem.Check] = append(risks[problem.Check], risk)
		}
	}
	for _, check := range topicChecks() {
		riskcheck.Report(n, check, risks[check])
	}
	return nil
}

// checkTopics checks the topic configs, and whether the backlog has used half of a job
// topic's retention time. It returns the config problems even with an error.
func checkTopics(ctx context.Context, cfg *queue.Config, adm *cluster.Admin, state topics.State) ([]topics.Problem, error) {
	problems := cfg.CheckSettings(state)
	expiring := slices.DeleteFunc(cfg.JobTopics(state.Details), func(name string) bool { return state.Retention(name) == 0 })
	ages, err := backlogAges(ctx, cfg, adm, expiring)
	for _, name := range expiring {
		oldest, waits := ages[name]
		age, retention := time.Since(oldest.produced), state.Retention(name)
		if !waits || age < retention/2 {
			continue
		}
		fix := "add workers, or run " + topics.AlterCommand(name, topics.ConfigRetentionTime, topics.ManagedRetention)
		if cfg.Foreign {
			fix = "add workers, or ask the topic's owner to raise retention.ms"
		}
		problems = append(problems, topics.Problem{Topic: name, Finding: transport.Finding{
			Check: topics.CheckRetention, Severity: transport.SeverityDataLoss,
			Message:     fmt.Sprintf("the oldest unfinished job in topic %s is %s old, and retention.ms is %s", name, age.Round(time.Second), retention),
			Consequence: "Kafka deletes older jobs, finished or not", Fix: fix,
		}})
	}
	return problems, err
}
