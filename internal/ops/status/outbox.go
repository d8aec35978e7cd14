package status

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"time"

	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/feature/outbox"
	"github.com/goconsumer/consumer/internal/feature/outcome"
)

// stalledOutbox finds the jobs that an application has committed, and that have reached no queue.
func stalledOutbox(ctx context.Context, f *facts) (problems []Problem, _ error) {
	entry := f.config.Outbox.Database
	if entry == (config.Database{}) || f.deps.Embedded() {
		return nil, nil
	}
	db, err := f.deps.Databases.Open(entry)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	backlogs, err := outbox.ReadBacklogs(ctx, db, outcome.DeathWindow)
	if err != nil {
		return nil, fmt.Errorf("the outbox cannot be read: %w", err)
	}
	for _, name := range slices.Sorted(maps.Keys(backlogs)) {
		problem := outboxProblem(f, name, backlogs[name])
		if problem.Message != "" {
			problems = append(problems, problem)
		}
	}
	if len(problems) == 0 {
		return nil, nil
	}
	lastMinute, _ := outbox.ReadBacklogs(ctx, db, time.Minute) // The problems stand without their rates.
	for i, p := range problems {
		problems[i].sizes = map[string]int64{"rejected rows": lastMinute[p.Subject].Rejected}
	}
	return problems, nil
}

// outboxProblem has no message if the backlog is harmless.
func outboxProblem(f *facts, name string, backlog outbox.Backlog) Problem {
	problem := Problem{
		Severity: Warning, Incident: "outbox", Subject: name, Processes: []string{name},
		Page: page("processes"), Command: command("doctor"),
	}
	patience := config.DefaultBacklogWarning
	problem.Remedy = "this config has no such process: add it, or correct the process column of consumer_outbox"
	if process := f.config.Process(name); process != nil {
		patience = process.BacklogWarning
	}
	if f.config.Destination(name) != nil {
		problem.Remedy = "start a host, or look for outbox errors in the log of one"
	}
	switch {
	case patience > 0 && backlog.Age > patience:
		problem.Message = fmt.Sprintf("outbox rows for process %s have not been published for %s", strconv.Quote(name), span(backlog.Age))
		problem.hidden = f.queueOf(name).Err != nil
	case backlog.Rejected > 0:
		problem.Message = fmt.Sprintf("%s for process %s within %s", count(backlog.Rejected, "outbox row was rejected", "outbox rows were rejected"), strconv.Quote(name), span(outcome.DeathWindow))
		problem.Remedy = "read the error column of consumer_outbox_rejected, and correct the producer"
	}
	return problem
}
