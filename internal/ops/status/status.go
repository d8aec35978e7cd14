// Package status finds the problems that need an operator, for the dashboard, the REST API and
// consumer status.
//
// To add a kind of problem, write a function that finds it and add a row to checks.
package status

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/goconsumer/consumer/internal/base/slicex"
	"github.com/goconsumer/consumer/internal/brokerops"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/ops/observe"
	"github.com/goconsumer/consumer/internal/pgsql"
)

// timeout bounds Check. It leaves time for a sample whose broker does not answer.
const timeout = 8 * time.Second

// Values of Summary.Status. The last two are also those of Problem.Severity.
const (
	OK       = "ok"
	Unknown  = "unknown"
	Warning  = "warning"
	Critical = "critical"
)

// Summary lists what is wrong, and what could not be checked.
type Summary struct {
	Status    string      `json:"status" enum:"ok,unknown,warning,critical" doc:"The highest severity. unknown: no problem was found, but something could not be checked."`
	At        time.Time   `json:"at"`
	Problems  []Problem   `json:"problems" nullable:"false" doc:"Critical ones first, and causes before their effects."`
	Incidents []Incident  `json:"incidents" nullable:"false" doc:"The same problems, with one entry for each cause."`
	Unchecked []Unchecked `json:"unchecked" nullable:"false"`

	// hidden has the ids of the problems that others explain.
	hidden   []string
	timedOut bool
}

// Problem is one thing that is wrong, with its remedy.
type Problem struct {
	ID        string   `json:"id" doc:"The same for as long as the problem lasts, on every host."`
	Kind      string   `json:"kind" doc:"Such as no_worker. The manual lists the kinds."`
	Severity  string   `json:"severity" enum:"warning,critical" doc:"critical: work has stopped."`
	Subject   string   `json:"subject,omitempty" doc:"The name of the process, queue, schedule, workflow, host, transport or store."`
	Processes []string `json:"processes,omitempty" doc:"Those that it concerns. Absent if it concerns all."`
	Message   string   `json:"message"`
	Remedy    string   `json:"remedy"`
	Page      string   `json:"page" doc:"The dashboard's page for it, such as #/hosts."`
	Command   string   `json:"command" doc:"A shell command that fixes it or shows its details."`
	Type      string   `json:"job_type,omitempty" doc:"The job type, if it concerns only one."`
	Incident  string   `json:"incident" doc:"The same for the problems that have one cause."`

	Since         time.Time `json:"since,omitzero" doc:"The earliest time at which it is known to have existed."`
	SilencedUntil time.Time `json:"silenced_until,omitzero" doc:"Set while an operator has stopped the posts about its incident."`

	// key tells apart the problems of one kind. The default is Subject.
	key string
	// A problem is left out if hidden is set, or if a problem in explainedBy exists.
	hidden      bool
	explainedBy []string
	outage      outage
	cause       string
	// deadJobs is the count of jobs_dead.
	deadJobs int64
	// brief is Message without errors, keys and job ids. briefRemedy is set if Remedy has one of them. See Brief.
	brief, briefRemedy string
	isBrief            bool
	// See Sizes, IsTotal, HasLasted and Patience.
	sizes     map[string]int64
	isTotal   bool
	hasLasted bool
	patience  time.Duration
}

// Unchecked names kinds of problems that may exist without being listed.
type Unchecked struct {
	Kinds  []string `json:"kinds" nullable:"false"`
	Reason string   `json:"reason"`
}

// check finds problems of one kind. find returns those that it has found even with an error,
// which says what it could not check.
type check struct {
	kind string
	find func(context.Context, *facts) ([]Problem, error)
}

// checks lists causes before their effects.
var checks = []check{
	{"store_down", storesDown},
	{"store_down", slowLookups},
	{"store_full", storesFull},
	{"store_filling", fillingStore},
	{"store_filling", keptRecords},
	{"broker_down", brokersDown},
	{"broker_down", topicBrokersDown},
	{"broker_down", failingPublishes},
	{"broker_full", brokersFull},
	{"subscriber_full", fullSubscribers},
	{"few_partitions", fewPartitions},
	{"connections_low", scarceConnections},
	{"host_lost", lostHosts},
	{"process_failing", failingProcesses},
	{"process_failing", unreadLogs},
	{"no_worker", queuesWithoutWorker},
	{"previous_address", previousAddresses},
	{"previous_address", unreadTopics},
	{"unknown_queue", unknownQueues},
	{"paused", pausedProcesses},
	{"breaker_open", openBreakers},
	{"slots_busy", busySlots},
	{"key_blocked", blockedKeys},
	{"option_ignored", ignoredOptions},
	{"jobs_lost", lostData},
	{"jobs_dead", func(_ context.Context, f *facts) ([]Problem, error) { return f.deadJobs() }},
	{"jobs_failing", failingJobs},
	{"jobs_failing", undoneWork},
	{"jobs_failing", unhandledJobs},
	{"jobs_lost", lostJobs},
	{"old_backlog", oldBacklogs},
	{"outbox_stalled", stalledOutbox},
	{"workflows_stalled", stalledWorkflows},
	{"workflows_failed", failedWorkflows},
	{"schedule_overdue", overdueSchedules},
	{"schedule_failing", failingSchedules},
	{"ticks_dropped", droppedTicks},
	{"config_differs", differingConfigs},
	{KindNotifyFailing, failingWebhooks},
}

// Kinds lists the values of Problem.Kind.
func Kinds() (kinds []string) {
	for _, c := range checks {
		if !slices.Contains(kinds, c.kind) {
			kinds = append(kinds, c.kind)
		}
	}
	return kinds
}

// Sampler returns the statistics of the enabled processes and of those that this program runs.
type Sampler func(context.Context) []observe.ProcessStats

// Check runs all checks at once, and returns within eight seconds whatever the servers do. Apart from
// storing the workflows that transactions have committed, it changes nothing. sample may be nil; a caller that samples anyway passes its own.
func Check(ctx context.Context, deps *Deps, sample Sampler) Summary {
	return checkAll(ctx, deps, sample, nil)
}

// CheckProcesses is Check followed by OfProcesses. It does not read the queues of other processes, whose
// brokers may be down.
func CheckProcesses(ctx context.Context, deps *Deps, names []string) Summary {
	return OfProcesses(checkAll(ctx, deps, nil, names), names)
}

// storeCommittedWorkflows puts their first steps into the queues, where the checks see that no worker takes them.
func storeCommittedWorkflows(ctx context.Context, deps *Deps) {
	if deps.Role() == host.RoleHost { // It does so all the time.
		return
	}
	ctx, cancel := context.WithTimeout(ctx, timeout/8)
	defer cancel()
	deps.Inserts.CarryOut(ctx, brokerops.WorkflowRequest, "")
}

func checkAll(ctx context.Context, deps *Deps, sample Sampler, onlyProcesses []string) Summary {
	ctx, cancel := context.WithTimeoutCause(ctx, timeout, fmt.Errorf("there was no answer within %s", timeout))
	defer cancel()
	storeCommittedWorkflows(ctx, deps)
	ctx = pgsql.GatherReads(ctx)
	type result struct {
		problems []Problem
		err      error
	}
	known := newFacts(ctx, deps, sample)
	known.onlyProcesses = onlyProcesses
	known.awaitMeters()
	results := make([]chan result, len(checks))
	for i, c := range checks {
		results[i] = make(chan result, 1)
		go func() {
			problems, err := c.find(ctx, known)
			results[i] <- result{problems, err}
		}()
	}
	summary := Summary{Problems: []Problem{}, Unchecked: []Unchecked{}}
	for i, c := range checks {
		var r result
		select {
		case r = <-results[i]:
		case <-ctx.Done():
			r.err = context.Cause(ctx)
			summary.timedOut = true
			if len(results[i]) > 0 { // it was in time, but an earlier check was not
				r = <-results[i]
			}
		}
		for _, problem := range r.problems {
			problem.Kind = c.kind
			problem.ID = idOf(c.kind, cmp.Or(problem.key, problem.Subject))
			summary.Problems = append(summary.Problems, problem)
		}
		if r.err != nil {
			summary.addUnchecked(c.kind, host.Masked(r.err))
		}
	}
	summary.Problems, summary.hidden = separate(summary.Problems)
	joinEffects(summary.Problems)
	slices.SortStableFunc(summary.Problems, func(a, b Problem) int { return cmp.Compare(a.Severity, b.Severity) }) // critical < warning
	summary.At = time.Now()
	summary.conclude()
	return summary
}

func (s *Summary) addUnchecked(kind, reason string) {
	i := slices.IndexFunc(s.Unchecked, func(u Unchecked) bool { return u.Reason == reason })
	if i < 0 {
		i = len(s.Unchecked)
		s.Unchecked = append(s.Unchecked, Unchecked{Reason: reason})
	}
	if !slices.Contains(s.Unchecked[i].Kinds, kind) {
		s.Unchecked[i].Kinds = append(s.Unchecked[i].Kinds, kind)
	}
}

// conclude sets the members that follow from the problems.
func (s *Summary) conclude() {
	s.Status = s.highestSeverity()
	s.Incidents = slicex.Map(Group(s.Problems), NewIncident)
}

func (s *Summary) highestSeverity() string {
	switch {
	case len(s.Problems) > 0:
		return s.Problems[0].Severity
	case len(s.Unchecked) > 0:
		return Unknown
	}
	return OK
}

// Narrow returns the summary for a reader who may know only some processes. It replaces the texts
// that can name others.
func Narrow(s Summary, covers func(process string) bool) Summary {
	own := Summary{At: s.At, Problems: []Problem{}, Unchecked: []Unchecked{}}
	for _, problem := range s.Problems {
		if problem.Kind == "unknown_queue" { // The queue belongs to no process that the reader may know.
			continue
		}
		known := slices.DeleteFunc(slices.Clone(problem.Processes), func(name string) bool { return !covers(name) })
		if len(known) < len(problem.Processes) {
			if len(known) == 0 {
				continue
			}
			problem.Processes = known
			problem.Command = command("status")
			problem.ID = problem.Kind
			problem.Incident = problem.Kind
			if problem.Kind == "workflows_failed" {
				problem.Subject = ""
			}
			problem.Message = "there is a problem of the kind " + problem.Kind + ", whose details need a token for more processes"
		}
		own.Problems = append(own.Problems, problem)
	}
	for _, unchecked := range s.Unchecked {
		for _, kind := range unchecked.Kinds {
			own.addUnchecked(kind, "the reason needs a token for all processes")
		}
	}
	own.conclude()
	return own
}

// OfProcesses returns the problems that concern one of some processes, and those that concern all, such
// as a store that is down. Without names it returns s.
func OfProcesses(s Summary, names []string) Summary {
	if len(names) == 0 {
		return s
	}
	own := Without(s, []string{"unknown_queue"}) // Such a queue belongs to no process.
	isNamed := func(process string) bool { return slices.Contains(names, process) }
	own.Problems = slices.DeleteFunc(own.Problems, func(p Problem) bool {
		return len(p.Processes) > 0 && !slices.ContainsFunc(p.Processes, isNamed)
	})
	own.conclude()
	return own
}

// Without returns the summary without some kinds of problems, whether found or unchecked.
func Without(s Summary, kinds []string) Summary {
	rest := Summary{At: s.At, Problems: []Problem{}, Unchecked: []Unchecked{}}
	for _, problem := range s.Problems {
		if !slices.Contains(kinds, problem.Kind) {
			rest.Problems = append(rest.Problems, problem)
		}
	}
	for _, unchecked := range s.Unchecked {
		for _, kind := range unchecked.Kinds {
			if !slices.Contains(kinds, kind) {
				rest.addUnchecked(kind, unchecked.Reason)
			}
		}
	}
	rest.conclude()
	return rest
}
