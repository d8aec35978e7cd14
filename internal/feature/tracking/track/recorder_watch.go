package track

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/goconsumer/consumer/internal/engineapi/jobrun"
	"github.com/goconsumer/consumer/internal/shared/jobrecord"
)

const watchInterval = 250 * time.Millisecond

// watch renews the leases of running jobs and applies the markers set since their admission.
func (rec *Recorder) watch(ctx context.Context) {
	runs := rec.heldRuns()
	ids, now := make([]string, len(runs)), time.Now()
	rec.mu.Lock()
	for i, r := range runs {
		ids[i] = r.Job.ID
		if r.ctx != nil && now.Sub(r.renewed) >= heartbeatInterval {
			r.renewed = now
			r.updateLocked()
		}
	}
	rec.mu.Unlock()
	if len(ids) > 0 || rec.health.needsProbes() {
		rec.background.keepAwake()
		markers, _ := rec.health.lookUp(ctx, ids) // logged, and repeated at the next interval
		rec.applyMarkers(markers, runs)
	}
}

func (rec *Recorder) heldRuns() []*run {
	rec.mu.Lock()
	defer rec.mu.Unlock()
	return slices.Collect(maps.Values(rec.runs))
}

// applyMarkers cancels runs, and restarts the time limit of those with new progress reports.
func (rec *Recorder) applyMarkers(markers map[string]*jobrecord.Marker, runs []*run) {
	if len(markers) == 0 {
		return
	}
	var cancel, extend []context.Context
	rec.mu.Lock()
	for _, r := range runs {
		m := markers[r.Job.ID]
		if m == nil || r.finished {
			continue
		}
		if cancelled, guess := m.Cancels(&r.Subject); cancelled && !r.cancelled {
			r.ExemptFromCancel = guess != nil && rec.isDroppingLocked(r.Job.ID, guess)
			if !r.ExemptFromCancel {
				r.cancelled = true
				r.guessed = guess != nil
				r.ticket.Cancel()
			}
		}
		if r.ctx == nil {
			r.promiseLocked(m)
			continue
		}
		switch {
		case r.cancelled:
			cancel = append(cancel, r.ctx)
		case m.Reports != 0 && m.Reports != r.reports:
			r.reports = m.Reports
			extend = append(extend, r.ctx)
		}
	}
	rec.mu.Unlock() // the engine calls listeners while it holds the locks that these calls take
	for _, ctx := range cancel {
		jobrun.Cancel(ctx)
	}
	for _, ctx := range extend {
		jobrun.RestartTimeout(ctx)
	}
}

// isDroppingLocked reports whether another run already stands for a cancelled foreign job.
// One cancellation drops one of several identical messages.
func (rec *Recorder) isDroppingLocked(id string, p *jobrecord.Publish) bool {
	for _, r := range rec.runs {
		if r.cancelled && r.Job.ID == id && p.Cancels(&r.Subject) {
			return true
		}
	}
	return false
}
