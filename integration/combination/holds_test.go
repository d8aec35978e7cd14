package combination

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/engineapi/eventkind"
	"github.com/goconsumer/consumer/internal/feature/breaker"
	"github.com/goconsumer/consumer/internal/testenv/sim"
)

// hold is the time in which one host had one delivery. Holds tell which jobs a fault has hit. They come from
// the engine's own events, so they narrow an excuse, but are no excuse without a fault.
type hold struct {
	publish  *publish
	host     int
	process  string
	delivery string
	stamps   int // see stampsKey

	from, until time.Time
	// started is zero if no handler was called.
	started time.Time
	// calledAt and cost are the engine's own measure of the run.
	calledAt time.Time
	cost     time.Duration
	// outcome is what the broker has confirmed, or "".
	outcome core.Outcome
	reason  string
	// isStale means that the broker has taken the delivery back.
	isStale   bool
	isSuspect bool
}

// sighting is a host's report about a delivery.
type sighting struct {
	Identity, Process string
	// Delivery tells apart the copies of a job that one host has at once.
	Delivery string
	Host     int
	At       time.Time
	Kind     core.EventKind
	Outcome  core.Outcome
	Reason   string
	EventAt  time.Time
	Cost     time.Duration
	Stamps   int
}

// fetched is the kind of a delivery's first sighting, for which the engine has no event.
const fetched core.EventKind = 0

// observer is the feature that reports a host's sightings. It has no stage, which would change a job's path.
func observer(hostID int, send func(report)) sim.Feature {
	kinds := []core.EventKind{fetched, eventkind.Suspect, eventkind.Started, eventkind.Finished, eventkind.Stale}
	return sim.Extending(func(p *config.Process) core.Extension {
		listen := func(e *core.Event) {
			if e.Kind == core.EventRedelivered && e.Cause == "orphan" {
				send(report{RecoveredAt: time.Now()})
			}
			waitsForBreaker := e.Kind == eventkind.Waiting && e.Reason == breaker.Reason
			isReported := waitsForBreaker || slices.Contains(kinds, e.Kind)
			if e.Job == nil || e.Job.Type == noticeType || !isReported {
				return
			}
			send(report{Sighting: &sighting{
				Identity: identityOf(e.Job), Process: p.Name, Delivery: fmt.Sprintf("%p", e.Job), Stamps: stampsOf(e.Job),
				Host: hostID, At: time.Now(), Kind: e.Kind, Outcome: e.Outcome, Reason: e.Reason, EventAt: e.Time, Cost: e.Cost,
			}})
		}
		return core.Extension{Listener: listen, Check: func(_ context.Context, jobs []*core.Job) []error {
			for _, job := range jobs {
				listen(&core.Event{Kind: fetched, Job: job})
			}
			return nil
		}}
	})
}

func (p *publish) addSighting(s *sighting) {
	if s.Kind == eventkind.Waiting {
		p.breakerWaits = append(p.breakerWaits, s.At)
		return
	}
	h := lastOf(p.holds, func(h *hold) bool { return h.host == s.Host && h.delivery == s.Delivery && h.until.IsZero() })
	if h == nil || s.Kind == fetched { // an expired job is first seen at its end
		h = &hold{publish: p, host: s.Host, process: s.Process, delivery: s.Delivery, stamps: s.Stamps, from: s.At}
		p.holds = append(p.holds, h)
	}
	switch s.Kind {
	case eventkind.Suspect:
		h.isSuspect = true
	case eventkind.Started:
		h.started = s.At
		h.calledAt = s.EventAt
	case eventkind.Finished, eventkind.Stale:
		h.until = s.At
		h.cost = s.Cost
		h.outcome = s.Outcome
		h.reason = s.Reason
		h.isStale = s.Kind == eventkind.Stale
	}
}

// holdOf returns the hold whose handler a run is, given the reports before the run.
func (p *publish) holdOf(r *run) *hold {
	return lastOf(p.holds, func(h *hold) bool {
		hasRun := slices.ContainsFunc(p.runs, func(other *run) bool { return other.hold == h })
		return h.host == r.Host && !h.started.IsZero() && !hasRun
	})
}

// endHolds ends the holds and runs that have no last report. Their host has ended, or has requeued a job that
// it had only prefetched.
func (h *history) endHolds(p *publish) {
	for i, held := range p.holds {
		if !held.until.IsZero() {
			continue
		}
		held.until = h.lastMoment(held.host)
		if i+1 < len(p.holds) && held.started.IsZero() && p.holds[i+1].from.Before(held.until) {
			held.until = p.holds[i+1].from
		}
	}
	for _, r := range p.runs {
		if !r.End.IsZero() {
			continue
		}
		r.End = r.hold.until
		if r.IsResident && r.hold.cost > 0 { // A terminated worker frees its slot before its job is settled.
			r.End = r.hold.calledAt.Add(r.hold.cost)
		}
	}
}

// endOf returns the crash or restart of a host, or nil.
func (h *history) endOf(hostID int) *event {
	return lastOf(h.events, func(e *event) bool { return e.is(actCrash, actRestart) && e.hostID == hostID })
}

func (h *history) lastMoment(hostID int) time.Time {
	e := h.endOf(hostID)
	if e == nil {
		return time.Now()
	}
	return e.end
}

func (h *hold) String() string {
	return fmt.Sprintf("  host %d holds %s in %s: %s %s (stale: %t, suspect: %t)", h.host, h.publish, h.process, h.outcome, h.reason, h.isStale, h.isSuspect)
}
