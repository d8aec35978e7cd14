package manage

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/goconsumer/consumer/internal/base/wait"
	"github.com/goconsumer/consumer/internal/feature/tracking/track"
	"github.com/goconsumer/consumer/tracking"
)

const (
	// collectInterval is well within the 10 s for which a record outlasts tracking.max_complete.
	collectInterval = 2 * time.Second
	// collectWorkers is how many outcomes are read at once.
	collectWorkers = 16
	// minAhead is the least number of later jobs that Wait reads in one call.
	minAhead = 16
)

// Results waits for many jobs. It collects their outcomes in the background, because a record can expire while the caller
// still publishes, or waits for an earlier job. It is safe for concurrent use.
type Results struct {
	jobs *Jobs

	mu sync.Mutex
	// open has the ids whose outcomes are missing, oldest first.
	open      []string
	collected map[string]outcome
	// foundAhead is how many outcomes the latest look at later jobs has found.
	foundAhead int
}

type outcome struct {
	job tracking.Job
	err error
}

// NewResults returns an empty set.
func (j *Jobs) NewResults() *Results { return &Results{jobs: j, collected: map[string]outcome{}} }

// Add takes a job that has just been published.
func (r *Results) Add(id string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	delete(r.collected, id)
	r.open = append(r.open, id)
}

// Wait is Jobs.Wait, but the job may have only its id, state and result. Call it in the order of Add.
func (r *Results) Wait(ctx context.Context, id string) (tracking.Job, error) {
	if o, isCollected := r.outcomeOf(id); isCollected {
		return o.job, o.err
	}
	job, err := r.await(ctx, id)
	if job.State.Finished() {
		r.readAhead(ctx, id)
	}
	return job, err
}

func (r *Results) outcomeOf(id string) (outcome, bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	o, isCollected := r.collected[id]
	return o, isCollected
}

func (r *Results) keep(id string, job tracking.Job, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.collected[id] = outcome{tracking.Job{ID: id, State: job.State, Result: job.Result}, err}
}

func (r *Results) await(ctx context.Context, id string) (tracking.Job, error) {
	job, err := r.jobs.Wait(ctx, id)
	if job.State.Finished() {
		r.keep(id, job, err)
	}
	return job, err
}

// readAhead collects the jobs that follow a finished one. It reads more of them while it finds them finished.
func (r *Results) readAhead(ctx context.Context, id string) {
	r.mu.Lock()
	r.open = r.open[slices.Index(r.open, id)+1:]
	ids := slices.Clone(r.open[:min(len(r.open), max(4*r.foundAhead, minAhead), track.MaxPageSize)])
	r.mu.Unlock()
	found := r.readFinished(ctx, ids)
	r.mu.Lock()
	defer r.mu.Unlock()
	r.foundAhead = found
}

// readFinished ignores errors, because each job that it misses is awaited by itself.
func (r *Results) readFinished(ctx context.Context, ids []string) (found int) {
	ctx, cancel := context.WithTimeout(ctx, collectInterval)
	defer cancel()
	_ = r.jobs.Queries.EachFinished(ctx, ids, func(job tracking.Job, err error) {
		r.keep(job.ID, job, err)
		found++
	})
	return found
}

// Start collects until stop is called.
func (r *Results) Start(ctx context.Context) (stop func()) {
	return wait.Start(ctx, func(ctx context.Context) {
		for wait.Sleep(ctx, collectInterval) {
			for ids := range slices.Chunk(r.openIDs(), track.MaxSelectedIDs) {
				r.collect(ctx, ids)
			}
		}
	})
}

func (r *Results) openIDs() []string {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.open = slices.DeleteFunc(r.open, func(id string) bool { return r.collected[id].job.State.Finished() })
	return slices.Clone(r.open)
}

// collect reads the jobs that are not listed as unfinished, which includes those that have removed their own records.
// After an error the next round tries again.
func (r *Results) collect(ctx context.Context, ids []string) {
	unfinished := map[string]bool{}
	err := r.jobs.Queries.Select(ctx, tracking.Selection{IDs: ids, Process: r.jobs.process}, ActionCancel.states(), func(refs []track.Ref) error {
		for _, ref := range refs {
			unfinished[ref.ID] = true
		}
		return nil
	}, nil)
	if err != nil {
		return
	}
	ids = slices.DeleteFunc(ids, func(id string) bool { return unfinished[id] })
	r.readFinished(ctx, ids)
	var reads sync.WaitGroup
	slots := make(chan struct{}, collectWorkers)
	for _, id := range ids {
		if _, isCollected := r.outcomeOf(id); isCollected || ctx.Err() != nil {
			continue
		}
		slots <- struct{}{}
		reads.Go(func() {
			defer func() { <-slots }()
			limited, cancel := context.WithTimeout(ctx, collectInterval)
			defer cancel()
			_, _ = r.await(limited, id)
		})
	}
	reads.Wait()
}
