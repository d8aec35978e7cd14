package consumertest

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"

	"github.com/goconsumer/consumer"
	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/engineapi/eventkind"
	"github.com/goconsumer/consumer/internal/shared/stepctx"
	"github.com/goconsumer/consumer/internal/wiring/handlers"
)

// maxRuns ends a test whose handler postpones its job forever.
const maxRuns = 10_000

// collector builds the results of the jobs under test from a worker's events.
type collector struct {
	keyOf func(process string, job *core.Job) string // the job's id, unless it is replaced before the worker runs
	done  func()                                     // called when all jobs have ended, or one has had maxRuns

	mu sync.Mutex
	// results has an entry for the keyOf of each job under test. It is filled before the worker runs.
	results map[string]*Result
	left    int
	// running has the run of each delivery. A retry can start before the previous run is reported as finished.
	running map[*core.Job]run
}

// run is an index in the Attempts of a result.
type run struct {
	result *Result
	index  int
}

// newCollector must be called before the handlers are registered, so that its middleware is outermost.
func newCollector(worker *consumer.Worker, jobs int, done func()) *collector {
	c := &collector{
		keyOf: func(_ string, job *core.Job) string { return job.ID }, done: done,
		results: map[string]*Result{}, left: jobs, running: map[*core.Job]run{},
	}
	handlers.Of(worker).Listeners = []core.Listener{c.listen}
	worker.Use(c.keepError)
	return c
}

// keepError is middleware that records the handler's error, of which events have only the text, and its checkpoint.
func (c *collector) keepError(next core.Handler) core.Handler {
	return func(ctx context.Context, job *core.Job) error {
		err := next(ctx, job)
		c.mu.Lock()
		defer c.mu.Unlock()
		delivered := core.DeliveredJob(ctx)
		if run, isRunning := c.running[delivered]; isRunning {
			run.result.Attempts[run.index].Err = err
			run.result.Checkpoint = stepctx.WithCurrentCheckpoint(ctx, job).Checkpoint().Value
		}
		return err
	}
}

func (c *collector) listen(e *core.Event) {
	if e.Job == nil {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	r := c.results[c.keyOf(e.Process, e.Job)]
	if r == nil {
		return
	}
	switch {
	case e.Kind == eventkind.Started:
		c.running[e.Job] = run{result: r, index: len(r.Attempts)}
		r.Attempts = append(r.Attempts, Attempt{})
		if len(r.Attempts) == maxRuns {
			c.done()
		}
	case e.Kind == eventkind.Finished:
		c.finishLocked(r, e)
	}
}

func (c *collector) finishLocked(r *Result, e *core.Event) {
	var err error
	// The event's text also covers a panic, a stuck handler and a job that never ran.
	if e.ErrText != "" {
		err = errors.New(e.ErrText)
	}
	if run, ran := c.running[e.Job]; ran {
		err = cmp.Or(r.Attempts[run.index].Err, err)
		r.Attempts[run.index] = Attempt{Number: e.Job.Attempt, Outcome: e.Outcome, Err: err, Delay: e.Delay}
		delete(c.running, e.Job)
	}
	if e.Outcome != Succeeded && e.Outcome != Dead && e.Outcome != Discarded {
		return
	}
	r.Outcome = e.Outcome
	r.Reason = e.Reason
	r.Err = err
	c.left--
	if c.left == 0 {
		c.done()
	}
}

// unfinished returns an error if a job has no outcome.
func (c *collector) unfinished() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.left == 0 {
		return nil
	}
	runs := 0
	for _, r := range c.results {
		runs = max(runs, len(r.Attempts))
	}
	return fmt.Errorf("the job has not ended after %d runs", runs)
}
