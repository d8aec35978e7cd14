package tracking

import (
	"context"
	"time"

	"github.com/goconsumer/consumer/core"
)

const (
	watchInterval = 250 * time.Millisecond

	// After slowLookupLimit consecutive lookups slower than slowLookup, or one error,
	// fetching stops waiting for lookups until one in the background is fast again.
	slowLookup      = 250 * time.Millisecond
	slowLookupLimit = 3

	// An engine that cannot close its source reports no outcome for the jobs it held.
	// Their runs are forgotten after this time.
	orphanedRunAge = time.Hour
)

// check registers a fetched batch and rejects its cancelled jobs.
func (t *Tracker) check(ctx context.Context, process string, jobs []*core.Job) (errs []error) {
	t.awaitRoom(ctx)
	now := time.Now()
	ids, runs := make([]string, len(jobs)), make([]*run, len(jobs))
	for i, job := range jobs {
		ids[i], runs[i] = job.ID, t.newRun(process, job, now)
	}
	t.mu.Lock()
	for i, job := range jobs {
		t.runs[job] = runs[i]
	}
	t.mu.Unlock()
	if t.lookups.down.Load() {
		return nil
	}
	markers := t.lookUp(ctx, ids)
	for i, r := range runs {
		if r.revision < markers[ids[i]].cancelBelow {
			if errs == nil {
				errs = make([]error, len(jobs))
			}
			errs[i] = core.ErrCancelled
		}
	}
	return errs
}

// lookUp returns the markers of jobs, or none if the store does not answer.
func (t *Tracker) lookUp(ctx context.Context, ids []string) map[string]marker {
	limited, cancel := context.WithTimeout(ctx, storeTimeout)
	defer cancel()
	begin := time.Now()
	markers, err := t.store.markers(limited, ids)
	if time.Since(begin) < slowLookup {
		t.slowLookups.Store(0)
	} else if t.slowLookups.Add(1) >= slowLookupLimit && err == nil {
		err = errSlow
	}
	if ctx.Err() == nil {
		t.observe(&t.lookups, err)
	}
	return markers
}

// watch renews the leases of running jobs and applies markers set since the fetch.
func (t *Tracker) watch() {
	ids := t.heartbeat(time.Now())
	if t.lookups.down.Load() {
		ids = append(ids, "") // probe even when idle
	}
	if len(ids) > 0 {
		t.applyMarkers(t.lookUp(t.running, ids))
	}
}

// heartbeat buffers an update for each long-running job and returns the ids of all held jobs.
func (t *Tracker) heartbeat(now time.Time) (ids []string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for job, r := range t.runs {
		running, age := r.ctx != nil && !r.returned.Load(), now.Sub(r.seen)
		if running && age >= heartbeatInterval {
			r.seen = now
			r.updateLocked()
		} else if age > orphanedRunAge {
			delete(t.runs, job)
		}
		ids = append(ids, job.ID)
	}
	return ids
}

func (t *Tracker) applyMarkers(markers map[string]marker) {
	if len(markers) == 0 {
		return
	}
	var cancel, extend []context.Context
	t.mu.Lock()
	for job, r := range t.runs {
		m := markers[job.ID]
		r.cancelled = r.cancelled || r.revision < m.cancelBelow
		switch {
		case r.ctx == nil:
		case r.cancelled:
			cancel = append(cancel, r.ctx)
		case m.reports != 0 && m.reports != r.reports:
			r.reports = m.reports
			extend = append(extend, r.ctx)
		}
	}
	t.mu.Unlock() // the engine calls listeners while it holds the locks that these calls take
	for _, ctx := range cancel {
		core.Cancel(ctx)
	}
	for _, ctx := range extend {
		core.RestartTimeout(ctx)
	}
}
