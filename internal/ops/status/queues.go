package status

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strconv"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/feature/fleet"
	"github.com/goconsumer/consumer/internal/ops/observe"
	"github.com/goconsumer/consumer/internal/shared/supervision"
)

// isCounted reports whether the broker has told how many jobs are ready.
func (q queue) isCounted() bool { return q.Ready != nil || q.Missing }

func (q queue) isPaused() bool { return q.Paused != nil && *q.Paused }

// due counts the jobs that are ready or in a worker.
func (q queue) due() int64 { return orZero(q.Ready) + orZero(q.InFlight) }

func (q queue) isEmpty() bool { return q.Ready != nil && q.Delayed != nil && q.due()+*q.Delayed == 0 }

// backlog describes the ready jobs.
func (q queue) backlog() string {
	if !q.isCounted() {
		return "an unknown backlog"
	}
	if orZero(q.Ready) == 0 && q.isHeldBack() {
		return observe.DescribeWaiting(q.Waiting.Reasons[0], strconv.Quote)
	}
	if orZero(q.Ready) == 0 && orZero(q.InFlight) > 0 {
		return count(*q.InFlight, "job", "jobs") + " in its workers"
	}
	text := count(orZero(q.Ready), "ready job", "ready jobs")
	if orZero(q.Ready) > 0 && q.OldestSeconds != nil {
		text += ", the oldest due for " + span(seconds(*q.OldestSeconds))
	}
	if q.Keys != nil && len(q.Keys.Oldest) > 0 && q.Keys.Oldest[0].Key != "" {
		text += " under the key " + strconv.Quote(q.Keys.Oldest[0].Key)
	}
	if q.Blocked != "" {
		text += "; " + q.Blocked
	}
	if q.isHeldBack() {
		text += "; " + observe.DescribeWaiting(q.Waiting.Reasons[0], strconv.Quote)
	}
	return text
}

// briefBacklog is backlog without keys, which come from the contents of jobs.
func (q queue) briefBacklog() string {
	if !q.isCounted() {
		return q.backlog()
	}
	text := count(q.due(), "due job", "due jobs")
	if orZero(q.Ready) > 0 && q.OldestSeconds != nil {
		text += ", the oldest for " + span(seconds(*q.OldestSeconds))
	}
	if q.isHeldBack() {
		text += fmt.Sprintf("; %d waiting (%s)", q.Waiting.Reasons[0].Jobs, q.Waiting.Reasons[0].Reason)
	}
	return text
}

func (q queue) isHeldBack() bool { return q.Waiting != nil && q.Waiting.Jobs > 0 }

// waitingFor describes the jobs that wait for one reason.
func (q queue) waitingFor(reason string) core.WaitingReason {
	for _, r := range orZero(q.Waiting).Reasons {
		if r.Reason == reason {
			return r
		}
	}
	return core.WaitingReason{}
}

func notCounted(queues []queue) error {
	return fmt.Errorf("the jobs of %s cannot be counted", processNames(queues))
}

// countedQueues returns the queues whose jobs are counted, and an error for the others.
func (f *facts) countedQueues() (counted []queue, _ error) {
	if len(f.config.Processes) == 0 && !f.onlyPublishes() {
		return nil, errors.New("this program has declared no queues")
	}
	var others []queue
	for _, q := range f.queues() {
		if q.isCounted() {
			counted = append(counted, q)
		} else {
			others = append(others, q)
		}
	}
	if len(others) > 0 {
		return counted, notCounted(others)
	}
	return counted, nil
}

// readWithoutWorker returns the processes that no live host runs.
func readWithoutWorker(f *facts) (map[string]bool, error) {
	overview, err := f.allHosts()
	if err != nil && !errors.Is(err, errOneHost) {
		return nil, err
	}
	names, certain := f.deps.Fleet.WithoutWorker(overview)
	if !certain && len(names) > 0 {
		return nil, errors.New("a host has more processes than its heartbeat lists")
	}
	unserved := map[string]bool{}
	for _, name := range names {
		unserved[name] = true
	}
	return unserved, nil
}

// coldStart is the time that a platform may take to start the first host for a job.
const coldStart = 2 * time.Minute

func queuesWithoutWorker(ctx context.Context, f *facts) (problems []Problem, _ error) {
	unserved, hostsErr := f.unserved()
	queues, queuesErr := f.countedQueues()
	overview, _ := f.hosts()
	for _, q := range queues {
		jobs := q.due() + orZero(q.Delayed)
		// A broker that counts late needs a worker or tracking to tell that a delayed job is due.
		mayBeDue := jobs > 0 && q.config.Traits.LateCounts && f.config.Tracking == nil
		if !unserved[q.Process] || (q.due() == 0 && !mayBeDue) {
			continue
		}
		problem := Problem{
			Severity: criticalIf(q.due() > 0), Incident: "no_worker", Subject: q.Process, Processes: []string{q.Process},
			Message: fmt.Sprintf("process %s has %s and no live worker", q.Process, count(jobs, "job", "jobs")),
			Remedy:  "start a host with this process", Page: page("hosts"), Command: command("run", "--process="+q.Process),
		}
		if f.config.Path == "" {
			problem.Remedy = "start the service whose Worker consumes this queue; after a rename, move its jobs with move --from and --to"
		}
		if overview.Scope == fleet.ScopeHost { // another host may run it
			problem.Severity = Warning
			problem.Message = problem.Message + " on this host"
		}
		if q.due() == 0 {
			problem.Message += "; without tracking, it is unknown whether they are due"
		}
		if seconds(orZero(q.OldestSeconds)) < coldStart {
			problem.patience = coldStart
		}
		problems = append(problems, problem)
	}
	return problems, cmp.Or(hostsErr, queuesErr)
}

// readPauses returns the command that ends the pause of each process that no host fetches from.
func readPauses(f *facts) (resume map[string]string, _ error) {
	overview, err := f.hosts()
	resume = map[string]string{}
	for _, q := range f.queues() {
		if q.isPaused() {
			resume[q.Process] = command("resume", "--process="+q.Process)
		}
	}
	if overview.Scope == fleet.ScopeHost { // statistics cover only the pauses that hosts share
		for _, h := range overview.Hosts {
			for _, p := range h.Processes {
				if p.State == string(supervision.StatePaused) {
					resume[p.Process] = command("resume", "--process="+p.Process)
				}
			}
		}
	}
	for _, override := range overview.Overrides {
		if override.Paused {
			resume[override.Process] = command("resume", "--process="+override.Process)
		}
	}
	return resume, err
}

func pausedProcesses(_ context.Context, f *facts) (problems []Problem, _ error) {
	resume, err := f.resumeCommands()
	overview, _ := f.hosts()
	for _, q := range f.queues() {
		if resume[q.Process] == "" {
			continue
		}
		scope := "all hosts"
		if overview.Scope == fleet.ScopeHost && !q.isPaused() {
			scope = "this host"
		}
		var since time.Time
		for _, override := range overview.Overrides {
			if override.Process == q.Process && override.Paused && !override.ChangedAt.IsZero() {
				since = ago(overview.At.Sub(override.ChangedAt))
			}
		}
		problems = append(problems, Problem{
			Severity: Warning, Incident: "paused", Since: since, Subject: q.Process, Processes: []string{q.Process},
			Message: fmt.Sprintf("process %s is paused on %s, with %s", q.Process, scope, q.backlog()),
			brief:   fmt.Sprintf("process %s is paused on %s, with %s", q.Process, scope, q.briefBacklog()),
			Remedy:  "resume it when its jobs may run; if the application has paused it, as in maintenance mode, resume it there", Page: page("processes"), Command: resume[q.Process],
		})
	}
	return problems, err
}
