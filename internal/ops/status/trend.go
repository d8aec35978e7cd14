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
func (f *facts) samplesWithin(ctx context.Context, q queue, period time.Duration) []history.TimelinePoint {
	if f.stateStore().down != nil {
		return nil
	}
	query := history.Query{Range: "1d", Process: q.Process}
	switch {
	case period <= 5*time.Minute:
		query.Range = "5m"
	case period <= time.Hour:
		query.Range = "1h"
	}
	timeline, _ := history.Read(ctx, f.service, query) // Without the history there is no trend.
	return slices.DeleteFunc(timeline.Points, func(p history.TimelinePoint) bool { return p.Ready == nil || timeline.To.Sub(p.At) > period })
}

// mayHaveBeenRunning reports whether the oldest jobs were in a worker within backlog_warning. A job keeps its due time
// when it is recovered after a crash, so its age includes its run.
func (f *facts) mayHaveBeenRunning(ctx context.Context, q queue) bool {
	limit := q.config.BacklogWarning
	if orZero(q.Ready) > 0 {
		allInWorkers := func(p history.TimelinePoint) bool { return *p.Ready == 0 && orZero(p.Running) > 0 }
		return slices.ContainsFunc(f.samplesWithin(ctx, q, limit), allInWorkers)
	}
	// The jobs still count as in flight until the lease of a host that is lost or replaced has expired.
	overview, _ := f.hosts()
	return slices.ContainsFunc(overview.Hosts, func(h fleet.HostStatus) bool {
		changedAt := h.StartedAt
		if h.Health == fleet.HealthLost {
			changedAt = h.SeenAt
		}
		return overview.At.Sub(changedAt) < limit && slices.Contains(hostedBy(h), q.Process)
	})
}

// outrunLimit finds a limit that lets fewer jobs through than arrive. A batch waits long too, but its backlog shrinks.
func (f *facts) outrunLimit(ctx context.Context, q queue) (_ Problem, found bool) {
	waited := seconds(max(orZero(q.Waiting).OldestSeconds, orZero(q.OldestSeconds)))
	isLimited := q.waitingFor(concurrency.Reason).Jobs+q.waitingFor(ratelimit.Reason).Jobs > 0
	if !isLimited || waited <= q.config.BacklogWarning {
		return Problem{}, false
	}
	samples := f.samplesWithin(ctx, q, waited)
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
	return Problem{
		Severity: Warning, Subject: q.Process, Processes: []string{q.Process}, Since: ago(waited),
		Message: fmt.Sprintf("jobs arrive faster than the limit of process %s lets them start, so their wait keeps growing: %s", q.Process, q.backlog()),
		Remedy:  "raise the limit, or publish fewer jobs; if such waits are normal, raise backlog_warning",
		Page:    page("processes"), Command: command("limits", "--process="+q.Process),
		sizes: map[string]int64{"jobs behind a limit": q.due()},
	}, true
}
