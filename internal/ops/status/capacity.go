package status

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/glob"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/feature/fleet"
	"github.com/goconsumer/consumer/internal/shared/supervision"
)

// bottleneck is a reason for slow work that more concurrency would not remove. An empty command keeps the problem's.
type bottleneck struct{ fact, remedy, command string }

// explainBottleneck replaces the advice to add capacity, and reports whether it has found a cause other than too few
// workers. age is the wait of the oldest job, or 0.
func (q queue) explainBottleneck(ctx context.Context, problem *Problem, age time.Duration) bool {
	if q.config == nil {
		return false
	}
	fewWorkers := q.fewWorkers()
	candidates := []bottleneck{q.sharedWorkers(), q.lowOverride(), q.urgentJobs(ctx, age), fewWorkers}
	i := slices.IndexFunc(candidates, func(b bottleneck) bool { return b.fact != "" })
	if i < 0 {
		return false
	}
	problem.add("; " + candidates[i].fact)
	problem.Remedy = candidates[i].remedy
	if candidates[i].command != "" {
		problem.Command = candidates[i].command
	}
	return candidates[i] != fewWorkers
}

func (q queue) lowOverride() bottleneck {
	overview, _ := q.facts.hosts()
	for _, o := range overview.Overrides {
		if o.Process == q.Process && o.Concurrency > 0 && o.Concurrency < q.config.Concurrency {
			return bottleneck{
				fact:    fmt.Sprintf("an operator has set its concurrency to %d instead of %d", o.Concurrency, q.config.Concurrency),
				remedy:  "reset the concurrency, unless that limit is still needed",
				command: command("concurrency", "reset", "--process="+q.Process),
			}
		}
	}
	return bottleneck{}
}

// urgentJobs notices that the jobs which finish are much younger than the oldest one.
func (q queue) urgentJobs(ctx context.Context, age time.Duration) bottleneck {
	if q.config.Priority != core.PriorityLevels || q.Keys != nil || q.isHeldBack() {
		return bottleneck{}
	}
	for _, point := range slices.Backward(q.samplesWithin(ctx, age)) {
		if point.WaitSeconds == nil {
			continue
		}
		if seconds(*point.WaitSeconds+orZero(point.RunSeconds)) >= age/2 {
			break
		}
		return bottleneck{
			fact:   "jobs of a higher priority keep taking all slots, after waiting " + span(seconds(*point.WaitSeconds)),
			remedy: "give the jobs of low priority a process of their own, or publish fewer urgent ones",
		}
	}
	return bottleneck{}
}

// poolsOf returns the handlers of a process that have a fixed number of resident workers.
func poolsOf(cfg *config.Config, process string) []config.Handler {
	return slices.DeleteFunc(cfg.HandlersOf(process), func(h config.Handler) bool { return h.Worker == nil || h.Worker.Socket != "" })
}

func capacityOf(pool config.Handler) int { return pool.Worker.Count * max(pool.Worker.Concurrency, 1) }

// fewWorkers finds a process whose resident workers are fewer than its concurrency.
func (q queue) fewWorkers() bottleneck {
	pools := poolsOf(q.facts.config, q.Process)
	overview, _ := q.facts.hosts()
	for _, h := range overview.Hosts {
		p, runs := liveProcess(h, q.Process)
		if runs && len(pools) > 0 && p.Busy > 0 && p.Busy == p.Slots && p.Slots < p.Replicas*p.Concurrency {
			return bottleneck{
				fact:   fmt.Sprintf("all resident workers of host %s are busy", h.Name),
				remedy: "raise the count of its workers or add hosts; if such waits are normal, raise backlog_warning",
			}
		}
	}
	return bottleneck{}
}

// sharedWorkers finds a process that has free slots, but whose resident workers run the jobs of other processes.
func (q queue) sharedWorkers() bottleneck {
	if !usesSharedWorkers(q.facts.config, q.Process) {
		return bottleneck{}
	}
	overview, _ := q.facts.hosts()
	for _, h := range overview.Hosts {
		own, runs := liveProcess(h, q.Process)
		if !runs || own.Busy >= own.Slots {
			continue
		}
		busy := 0
		for _, p := range h.Processes {
			if usesSharedWorkers(q.facts.config, p.Process) {
				busy += p.Busy
			}
		}
		for _, pool := range poolsOf(q.facts.config, q.Process) {
			i := slices.IndexFunc(h.Longest, func(job fleet.HostJob) bool {
				return job.Process != q.Process && usesSharedWorkers(q.facts.config, job.Process) && glob.Match(pool.Pattern, job.Type)
			})
			if i < 0 || busy < capacityOf(pool) {
				continue
			}
			job := h.Longest[i]
			return bottleneck{
				fact: fmt.Sprintf("it shares the resident workers of host %s with process %s, whose jobs of type %q have held them for up to %s",
					h.Name, job.Process, job.Type, span(seconds(job.RunningSeconds))),
				remedy:  fmt.Sprintf("give process %s a handlers section of its own, or a concurrency below the count of workers", job.Process),
				command: command("hosts"),
			}
		}
	}
	return bottleneck{}
}

// usesSharedWorkers is false for child processes, which start their own.
func usesSharedWorkers(cfg *config.Config, name string) bool {
	process := cfg.Process(name)
	return process != nil && process.Isolation != supervision.IsolationOS && !cfg.HasOwnHandlers(name)
}
