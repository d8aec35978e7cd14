package status

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/goconsumer/consumer/internal/feature/breaker"
	"github.com/goconsumer/consumer/internal/feature/fleet"
	"github.com/goconsumer/consumer/internal/feature/history"
	"github.com/goconsumer/consumer/internal/ops"
	"github.com/goconsumer/consumer/processes"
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
		return ops.DescribeWaiting(q.Waiting.Reasons[0], strconv.Quote)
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
		text += "; " + ops.DescribeWaiting(q.Waiting.Reasons[0], strconv.Quote)
	}
	return text
}

func (q queue) isHeldBack() bool { return q.Waiting != nil && q.Waiting.Jobs > 0 }

// backlogRemedy fits the cause: more hosts do not help jobs that a limit holds back.
func backlogRemedy(q queue) string {
	switch {
	case q.Blocked != "":
		return "make that producer commit or abort its transaction"
	case !q.isHeldBack():
		return "add hosts or raise its concurrency"
	case q.Waiting.Reasons[0].Reason == breaker.Reason:
		return "wait: the breaker has closed, and its jobs return within two minutes"
	}
	return "raise the limit, or publish fewer jobs for those keys"
}

func notCounted(queues []queue) error {
	return fmt.Errorf("the jobs of %s cannot be counted", processNames(queues))
}

// countedQueues returns the queues whose jobs are counted, and an error for the others.
func (f *facts) countedQueues() (counted []queue, _ error) {
	if len(f.config.Processes) == 0 {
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

// withoutWorker returns the processes that no live host runs.
func (f *facts) withoutWorker() (map[string]bool, error) {
	overview, err := f.allHosts()
	if err != nil && !errors.Is(err, errOneHost) {
		return nil, err
	}
	names, certain := fleet.WithoutWorker(f.service, overview)
	if !certain && len(names) > 0 {
		return nil, errors.New("a host has more processes than its heartbeat lists")
	}
	unserved := map[string]bool{}
	for _, name := range names {
		unserved[name] = true
	}
	return unserved, nil
}

func queuesWithoutWorker(_ context.Context, f *facts) (problems []Problem, _ error) {
	unserved, hostsErr := f.withoutWorker()
	queues, queuesErr := f.countedQueues()
	overview, _ := f.hosts()
	for _, q := range queues {
		jobs := q.due() + orZero(q.Delayed)
		if !unserved[q.Process] || jobs == 0 {
			continue
		}
		problem := Problem{
			Severity: criticalIf(q.due() > 0), Subject: q.Process, Processes: []string{q.Process},
			Message: fmt.Sprintf("process %s has %s and no live worker", q.Process, count(jobs, "job", "jobs")),
			Remedy:  "start a host with this process", Page: page("hosts"), Command: command("run", "--process="+q.Process),
		}
		if overview.Scope == fleet.ScopeHost { // another host may run it
			problem.Severity = Warning
			problem.Message = problem.Message + " on this host"
		}
		problems = append(problems, problem)
	}
	return problems, cmp.Or(hostsErr, queuesErr)
}

// pauses returns the command that ends the pause of each process that no host fetches from.
func (f *facts) pauses() (resume map[string]string, _ error) {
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
				if p.State == string(processes.StatePaused) {
					resume[p.Process] = command("resume", "--process="+p.Process)
				}
			}
		}
	}
	for _, override := range overview.Overrides {
		if override.Paused && override.Scope == fleet.ScopeAllHosts {
			resume[override.Process] = command("resume", "--all-hosts", "--process="+override.Process)
		}
	}
	return resume, err
}

func pausedProcesses(_ context.Context, f *facts) (problems []Problem, _ error) {
	resume, err := f.pauses()
	overview, _ := f.hosts()
	for _, q := range f.queues() {
		if resume[q.Process] == "" {
			continue
		}
		scope := "all hosts"
		if overview.Scope == fleet.ScopeHost && !q.isPaused() {
			scope = "this host"
		}
		problems = append(problems, Problem{
			Severity: Warning, Subject: q.Process, Processes: []string{q.Process},
			Message: fmt.Sprintf("process %s is paused on %s, with %s", q.Process, scope, q.backlog()),
			Remedy:  "resume it when its jobs may run; if the application has paused it, as in maintenance mode, resume it there", Page: page("processes"), Command: resume[q.Process],
		})
	}
	return problems, err
}

func oldBacklogs(ctx context.Context, f *facts) (problems []Problem, _ error) {
	queues, queuesErr := f.countedQueues()
	// If the hosts are unknown, every old backlog is listed here.
	unserved, _ := f.withoutWorker()
	resume, _ := f.pauses()
	var ageless []queue
	for _, q := range queues {
		limit := q.config.BacklogWarning
		if orZero(q.Ready) == 0 && !q.isHeldBack() || limit == 0 {
			continue
		}
		cannotWork := f.hasOnlyFailingHosts(q.Process)
		waitsForStore := q.config.NeedsState() && f.stateStore().down != nil
		if unserved[q.Process] || resume[q.Process] != "" || waitsForStore || cannotWork || f.explainsBacklog(q) || q.isOldestKeyBlocked() {
			problems = append(problems, Problem{Subject: q.Process, hidden: true})
			continue
		}
		message := fmt.Sprintf("process %s has %s", q.Process, q.backlog())
		age, known := seconds(orZero(q.OldestSeconds)), q.OldestSeconds != nil
		if !known {
			age, known = estimateAge(ctx, f, q)
			message += ", and jobs wait for about " + span(age)
		}
		switch {
		case !known:
			ageless = append(ageless, q)
		case age > limit:
			problems = append(problems, Problem{
				Severity: Warning, Subject: q.Process, Processes: []string{q.Process}, Message: message,
				Remedy: backlogRemedy(q) + "; if such waits are normal, raise backlog_warning",
				Page:   page("processes"), Command: command("stats", "--watch", "--process="+q.Process),
				explainedBy: []string{idOf("slots_busy", q.Process)},
			})
		}
	}
	if queuesErr == nil && len(ageless) > 0 {
		return problems, fmt.Errorf("neither the broker nor the history tells how long the jobs of %s have waited", processNames(ageless))
	}
	return problems, queuesErr
}

// estimateAge stands in for the age of the oldest job where a broker does not report it. It is the
// wait of the jobs that have finished last, or the time for which jobs have been ready since, if that is longer.
func estimateAge(ctx context.Context, f *facts, q queue) (age time.Duration, known bool) {
	if q.WaitSeconds != nil {
		return seconds(*q.WaitSeconds), true
	}
	if f.stateStore().down != nil {
		return 0, false
	}
	for _, period := range []string{"5m", "1h", "1d"} {
		timeline, err := history.Read(ctx, f.service, history.Query{Range: period, Process: q.Process})
		if err != nil {
			break
		}
		atLeast, told, found := ageFrom(timeline)
		age, known = max(age, atLeast), known || told // a longer period has coarser steps
		if found {
			break
		}
	}
	return age, known
}

// ageFrom reads a timeline backwards. found is false if the backlog may be older than the timeline.
func ageFrom(timeline history.Timeline) (age time.Duration, known, found bool) {
	step := time.Duration(timeline.StepSeconds) * time.Second
	for _, point := range slices.Backward(timeline.Points) {
		since := max(timeline.To.Sub(point.At)-step, 0)
		switch {
		case point.WaitSeconds != nil:
			return max(seconds(*point.WaitSeconds), age), true, true
		case point.Rate > 0: // jobs without a time of creation have finished
			return 0, false, true
		case point.Ready == nil:
			continue
		case *point.Ready == 0:
			return age, true, true
		default:
			age, known = since, true
		}
	}
	return age, known, false
}
