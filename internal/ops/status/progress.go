package status

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/feature/breaker"
	"github.com/goconsumer/consumer/internal/feature/concurrency"
	"github.com/goconsumer/consumer/internal/feature/fleet"
	"github.com/goconsumer/consumer/internal/feature/ratelimit"
)

// This check needs no known symptom: work that is due and does not get done is a problem, whatever the cause. It sets
// aside only the jobs that a limit, an open breaker or a blocked key holds, and then asks the hosts for a reason.

// heldWork describes the due jobs of a queue that wait on purpose, or that another problem stands for.
type heldWork struct {
	// ready and inWorker count them by where they are.
	ready, inWorker int64
	keys            []string
	isAll           bool
	// isReported is set if some of them are part of another problem.
	isReported bool
}

func (q queue) heldWorkOf() (held heldWork) {
	for _, reason := range orZero(q.Waiting).Reasons {
		by, holds := q.holderOf(reason.Reason)
		if !holds {
			continue
		}
		held.isAll = held.isAll || by == ""
		held.isReported = held.isReported || reason.Reason == breaker.Reason
		held.ready += reason.Postponed
		held.inWorker += reason.Jobs - reason.Postponed
		for _, k := range reason.Keys {
			held.keys = append(held.keys, k.Key)
		}
	}
	for _, k := range orZero(q.Keys).Blocked {
		if isProblem(k) {
			held.isReported = true
			held.ready += k.Behind
			held.keys = append(held.keys, k.Key)
		}
	}
	return held
}

// holderOf reports whether jobs wait on purpose for this reason. by is the setting that selects them, or "" for all.
func (q queue) holderOf(reason string) (by string, holds bool) {
	switch reason {
	case ratelimit.Reason:
		return q.config.RateLimit.By, true
	case concurrency.Reason:
		return q.config.ConcurrencyLimit.By, true
	case breaker.Reason:
		return q.config.CircuitBreaker.By, q.facts.hasOpenBreaker(q.Process)
	}
	return "", false
}

// freeJobs counts the due jobs that nothing holds on purpose, and that no handler runs.
func (q queue) freeJobs(held heldWork) int64 {
	if held.isAll {
		return 0
	}
	free := orZero(q.Ready) - held.ready
	if q.InFlight == nil && q.config.Traits.ReadyIncludesInFlight {
		free -= held.inWorker + orZero(q.Running)
	}
	// Beside a running handler, the jobs in a worker may be part of its bulk call.
	if q.runsNoHandler() {
		free += max(orZero(q.InFlight)-held.inWorker, 0)
	}
	// The postponed jobs are counted from the hosts' reports, which lag a little.
	const lagShare = 10
	if free <= held.ready/lagShare {
		return 0
	}
	return free
}

func (q queue) runsNoHandler() bool { return q.Running != nil && *q.Running == 0 }

// ageOfFreeJobs returns for how long the oldest of them has been due. isExact is false for an estimate.
func (q queue) ageOfFreeJobs(ctx context.Context, held heldWork) (age time.Duration, known, isExact bool) {
	holdsNone := held.ready+held.inWorker == 0
	if holdsNone && q.OldestSeconds != nil && orZero(q.Ready) > 0 {
		return seconds(*q.OldestSeconds), true, true
	}
	oldest := orZero(q.Keys).Oldest
	i := slices.IndexFunc(oldest, func(k core.KeyBacklog) bool { return !slices.Contains(held.keys, k.Key) })
	// A limit's keys are those of the queue only with fair_by.
	hasSameKeys := q.config.FairBy != "" || !q.isHeldBack()
	if i >= 0 && hasSameKeys {
		return seconds(oldest[i].OldestSeconds), true, true
	}
	// The jobs that a limit lets through have waited long too, so their wait says nothing while slots are free.
	if q.isHeldBack() && q.facts.hasIdleSlots(q.Process) && !holdsNone {
		return 0, true, false
	}
	age, known = estimateAge(ctx, q.facts, q)
	return age, known, false
}

// hasIdleSlots reports whether a live host fetches the jobs of a process and has room for more.
func (f *facts) hasIdleSlots(process string) bool {
	overview, _ := f.hosts()
	return slices.ContainsFunc(overview.Hosts, func(h fleet.HostStatus) bool {
		p, runs := liveProcess(h, process)
		return runs && p.Ready && p.Busy < p.Slots
	})
}

func liveProcess(h fleet.HostStatus, name string) (_ fleet.HostProcess, found bool) {
	i := slices.IndexFunc(h.Processes, func(p fleet.HostProcess) bool { return p.Process == name })
	if i < 0 || h.Health == fleet.HealthLost {
		return fleet.HostProcess{}, false
	}
	return h.Processes[i], true
}

// hasKnownStop reports whether another problem already says that no job of a queue can start.
func (q queue) hasKnownStop() bool {
	// If the hosts are unknown, every old backlog is listed.
	unserved, _ := q.facts.unserved()
	resume, _ := q.facts.resumeCommands()
	waitsForStore := q.config.NeedsState() && q.facts.stateStore().down != nil
	return unserved[q.Process] || resume[q.Process] != "" || waitsForStore || q.facts.hasOnlyFailingHosts(q.Process)
}

func oldBacklogs(ctx context.Context, f *facts) (problems []Problem, _ error) {
	queues, queuesErr := f.countedQueues()
	var ageless []queue
	for _, q := range queues {
		if q.due() == 0 || q.config.BacklogWarning == 0 {
			continue
		}
		held := q.heldWorkOf()
		free := q.freeJobs(held)
		if q.hasKnownStop() || (free == 0 && held.isReported) {
			problems = append(problems, Problem{Subject: q.Process, hidden: true})
			continue
		}
		// No limit is meant to hold jobs behind one that hangs.
		if q.waitingFor(concurrency.Reason).Jobs > 0 {
			job, hangs := q.hungJob(ctx)
			if hangs {
				problems = append(problems, q.backlogProblem(ctx, seconds(job.RunningSeconds), true))
				continue
			}
		}
		if problem, isOutrun := q.outrunLimit(ctx); isOutrun && !held.isReported {
			problems = append(problems, problem)
			continue
		}
		if free == 0 {
			continue
		}
		age, known, isExact := q.ageOfFreeJobs(ctx, held)
		if !known && orZero(q.Ready) > 0 {
			ageless = append(ageless, q)
		}
		isOld := age > q.config.BacklogWarning && !q.mayHaveBeenRunning(ctx)
		waitsForPartition := age > idlePatience && q.spreadOf().lacksPartitions()
		if isOld || waitsForPartition {
			problems = append(problems, q.backlogProblem(ctx, age, isExact))
		}
	}
	if queuesErr == nil && len(ageless) > 0 {
		return problems, fmt.Errorf("neither the broker nor the history tells how long the jobs of %s have waited", processNames(ageless))
	}
	return problems, queuesErr
}

func (q queue) backlogProblem(ctx context.Context, age time.Duration, isExact bool) Problem {
	problem := Problem{
		Severity: Warning, Subject: q.Process, Processes: []string{q.Process}, Since: ago(age),
		Message: fmt.Sprintf("process %s has %s", q.Process, q.backlog()),
		brief:   fmt.Sprintf("process %s has %s", q.Process, q.briefBacklog()),
		Remedy:  "add hosts or raise its concurrency; if such waits are normal, raise backlog_warning",
		Page:    page("processes"), Command: command("stats", "--watch", "--process="+q.Process),
		explainedBy: []string{idOf("slots_busy", q.Process)},
	}
	if !isExact {
		problem.add(", and jobs wait for about " + span(age))
	}
	if q.runsNoHandler() && q.stalledFor(ctx) > q.config.BacklogWarning {
		problem.Severity = Critical
		problem.add("; no job is running or has finished in that time")
		problem.Remedy = "look at the hosts of this process and at their logs"
		problem.Command = command("hosts")
	}
	hasBottleneck := q.explainBottleneck(ctx, &problem, age)
	spread := q.spreadOf()
	spread.explain(&problem)
	reason := q.facts.reasonOfHosts(q.Process, age)
	if reason != "" {
		problem.Message += "; " + reason
	}
	job, hangs := q.hungJob(ctx)
	switch {
	case hangs:
		problem.Message += fmt.Sprintf("; job %s of type %s has been running for %s", strconv.Quote(job.ID), strconv.Quote(job.Type), span(seconds(job.RunningSeconds)))
		problem.brief += fmt.Sprintf("; a job of type %q has been running for %s", job.Type, span(seconds(job.RunningSeconds)))
		problem.Remedy = "if that job hangs, cancel it or restart its host, and set a shorter handler_timeout; otherwise " + problem.Remedy
		problem.Command = command("hosts")
	case problem.Severity == Critical && q.config.Traits.BacklogPerProcess && orZero(q.Keys).BlockedKeys > 0:
		problem.Remedy = "many failing jobs with a strict order fill Kafka's commit metadata, which stops their partition: " +
			"fix or cancel them; if they are few, " + problem.Remedy
	case q.Blocked != "":
		problem.Remedy = "make that transaction commit or abort"
	case q.waitingFor(breaker.Reason).Jobs > 0 && !q.facts.hasOpenBreaker(q.Process):
		problem.Severity = Warning
		problem.Remedy = "wait: the breaker has closed, and its jobs return within two minutes"
	case problem.Severity == Warning && orZero(q.Running) > 0 && q.stalledFor(ctx) > q.config.BacklogWarning:
		problem.add("; none of its running jobs has finished in that time")
		problem.Remedy = "if they hang, cancel them or restart their hosts; otherwise " + problem.Remedy
		problem.Command = command("hosts")
	case problem.Severity == Warning:
		q.noteShrinking(ctx, &problem, hasBottleneck || spread.lacksPartitions())
	}
	return problem
}

// reasonOfHosts returns what has kept a host from starting the jobs of a process within a period, or "".
func (f *facts) reasonOfHosts(process string, period time.Duration) string {
	overview, _ := f.hosts()
	for _, h := range overview.Hosts {
		p, runs := liveProcess(h, process)
		if !runs {
			continue
		}
		switch {
		case p.Reason != "":
			return fmt.Sprintf("host %s says: %s", h.Name, shorten(p.Reason))
		case h.Suspect != nil && seconds(h.Suspect.RunningSeconds) < period+time.Minute:
			return fmt.Sprintf("host %s has stopped its other work to run a suspected poison job of type %s alone", h.Name, strconv.Quote(h.Suspect.Type))
		}
	}
	return ""
}
