package status

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/goconsumer/consumer/internal/feature/concurrency"
	"github.com/goconsumer/consumer/internal/feature/fleet"
	"github.com/goconsumer/consumer/internal/feature/history"
	"github.com/goconsumer/consumer/internal/feature/ratelimit"
)

// samplesWithin returns the steps of the history that have a backlog and start within a period, the oldest first.
func (q queue) samplesWithin(ctx context.Context, period time.Duration) []history.TimelinePoint {
	if q.facts.stateStore().down != nil {
		return nil
	}
	query := history.Query{Range: "1d", Process: q.Process}
	switch {
	case period <= 5*time.Minute:
		query.Range = "5m"
	case period <= time.Hour:
		query.Range = "1h"
	}
	timeline, _ := q.facts.deps.History.Read(ctx, query) // Without the history there is no trend.
	return slices.DeleteFunc(timeline.Points, func(p history.TimelinePoint) bool { return p.Ready == nil || timeline.To.Sub(p.At) > period })
}

// A backlog will soon be gone if that takes at most this many times backlog_warning.
const soonGone = 6

// noteShrinking keeps a backlog from being posted if it will soon be gone.
func (q queue) noteShrinking(ctx context.Context, problem *Problem, hasBottleneck bool) {
	period := max(q.config.BacklogWarning, time.Minute)
	due := q.due()
	perSecond := 0.0
	for _, sample := range q.samplesWithin(ctx, period) {
		elapsed := time.Since(sample.At)
		if elapsed >= period/2 { // A shorter period would take the pause between two bursts for a trend.
			perSecond = max(perSecond, float64(*sample.Ready+orZero(sample.Running)-due)/elapsed.Seconds())
		}
	}
	if perSecond == 0 {
		return
	}
	remaining := seconds(float64(due) / perSecond)
	problem.add("; at the present rate it is gone in about " + span(remaining))
	soon := soonGone * q.config.BacklogWarning
	if remaining > soon {
		return
	}
	problem.patience = 2 * soon
	if !hasBottleneck {
		problem.Remedy = "wait; if such waits are normal, raise backlog_warning"
	}
}

// mayHaveBeenRunning reports whether the oldest jobs were in a worker within backlog_warning. A job keeps its due time
// when it is recovered after a crash, so its age includes its run.
func (q queue) mayHaveBeenRunning(ctx context.Context) bool {
	limit := q.config.BacklogWarning
	if orZero(q.Ready) > 0 {
		allInWorkers := func(p history.TimelinePoint) bool { return *p.Ready == 0 && orZero(p.Running) > 0 }
		return slices.ContainsFunc(q.samplesWithin(ctx, limit), allInWorkers)
	}
	// The jobs still count as in flight until the lease of a host that is lost or replaced has expired.
	overview, _ := q.facts.hosts()
	return slices.ContainsFunc(overview.Hosts, func(h fleet.HostStatus) bool {
		changedAt := h.StartedAt
		if h.Health == fleet.HealthLost {
			changedAt = h.SeenAt
		}
		return overview.At.Sub(changedAt) < limit && slices.Contains(hostedBy(h), q.Process)
	})
}

// shortestTrend lets the hosts report a batch in full before its middle sample. Their lag would look like growth.
const shortestTrend = 30 * time.Second

// outrunLimit finds a limit that lets fewer jobs through than arrive. A batch waits long too, but its backlog shrinks.
func (q queue) outrunLimit(ctx context.Context) (_ Problem, found bool) {
	waited := seconds(max(orZero(q.Waiting).OldestSeconds, orZero(q.OldestSeconds)))
	isLimited := q.waitingFor(concurrency.Reason).Jobs+q.waitingFor(ratelimit.Reason).Jobs > 0
	if !isLimited || waited <= max(q.config.BacklogWarning, shortestTrend) {
		return Problem{}, false
	}
	samples := q.samplesWithin(ctx, waited)
	if len(samples) < 3 {
		return Problem{}, false
	}
	due := func(p history.TimelinePoint) int64 { return *p.Ready + orZero(p.Running) }
	first := due(samples[0])
	middle := due(samples[(len(samples)-1)/2])
	// The postponed jobs are counted from the hosts' reports, which lag a little.
	noise := q.due() / 25
	if middle-first <= noise || q.due()-middle <= noise {
		return Problem{}, false
	}
	statement := fmt.Sprintf("jobs arrive faster than the limit of process %s lets them start, so their wait keeps growing: ", q.Process)
	return Problem{
		Severity: Warning, Subject: q.Process, Processes: []string{q.Process}, Since: ago(waited),
		Message: statement + q.backlog(), brief: statement + q.briefBacklog(),
		Remedy: "raise the limit, or publish fewer jobs; if such waits are normal, raise backlog_warning",
		Page:   page("processes"), Command: command("limits", "--process="+q.Process),
		sizes: map[string]int64{"jobs behind a limit": q.due()},
	}, true
}
