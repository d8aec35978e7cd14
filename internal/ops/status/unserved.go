package status

import (
	"context"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/feature/addresses"
	"github.com/goconsumer/consumer/internal/ops/observe"
	"github.com/goconsumer/consumer/internal/shared/address"
)

// restartTime lets the workers of another config restart, during which their queue looks unknown.
const restartTime = 30 * time.Second

// unknownQueues finds the jobs in queues that no process has. Only a token for all processes may see them.
func unknownQueues(ctx context.Context, f *facts) (problems []Problem, _ error) {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	// The store's own problem says so if it is down.
	removed, _ := f.deps.Addresses.AllRemoved(ctx)
	for _, old := range removed {
		if problem := removedProcessProblem(ctx, old); problem.Message != "" {
			problems = append(problems, problem)
		}
	}
	queues, err := observe.UnservedQueues(ctx, f.deps.Observe)
	for _, q := range queues {
		at := address.Address{Kind: f.deps.Connections.KindOf(q.Transport).Name, Queue: q.Queue, Group: q.Group}
		if slices.ContainsFunc(removed, func(old addresses.Previous) bool { return old.Unreachable == nil && old.Address.SameQueue(at) }) {
			continue
		}
		isRecent := q.OldestSeconds != nil && seconds(*q.OldestSeconds) < restartTime
		mayRestart := isRecent && !isOfRenamedProcess(ctx, f.deps, q)
		if mayRestart || isOfAnotherProject(f.config, q.Queue) || f.isPreviousAddress(ctx, q.Transport, q.Queue) {
			continue
		}
		remedy := q.Remedy()
		if f.config.Path == "" && q.Group == "" {
			remedy = "pass this queue to consumer.NewWorker or consumer.Consume; if a producer has mistyped the name, correct it and move the jobs with move --from and --to"
		}
		problems = append(problems, Problem{
			Severity: Warning, Subject: q.Queue,
			Message: q.String(),
			Remedy:  remedy,
			Page:    page("processes"),
			Command: command("doctor"),
			key:     q.Transport + ":" + path.Join(q.Queue, q.Group),
		})
	}
	return problems, err
}

// isOfRenamedProcess reports whether the group of a queue is that of a process which hosts of this store have run.
func isOfRenamedProcess(ctx context.Context, deps *Deps, q observe.UnservedQueue) bool {
	at := address.Address{Kind: deps.Connections.KindOf(q.Transport).Name, Queue: q.Queue, Group: q.Group}
	return q.Group != "" && deps.Addresses.WasDefaultGroup(ctx, at)
}

// isOfAnotherProject reports whether init has named a queue for another project, whose own status covers it.
func isOfAnotherProject(cfg *config.Config, queue string) bool {
	extendsOwn := slices.ContainsFunc(cfg.Processes, func(p *config.Process) bool { return strings.HasPrefix(queue, p.Queue) })
	return strings.HasPrefix(queue, config.ProjectPrefix) && !extendsOwn
}
