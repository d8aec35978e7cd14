package combination

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/wait"
)

// A fault at a random time often finds its host idle. This file aims faults at running jobs.

// addCrashes adds a crash at any time, and one in a job that has had time for a checkpoint. The first steps of
// each workflow get a copy, as after the crash of their publisher.
func (s *scenario) addCrashes(r *rand.Rand) {
	s.steps = slices.Insert(s.steps, r.IntN(len(s.steps)), step{action: actCrash, host: r.IntN(s.hosts)})
	s.interruptJob(r.IntN(len(s.steps)/2), 6*time.Second, step{action: actCrash, after: 3500 * time.Millisecond})
	var steps []step
	for _, next := range s.steps {
		steps = append(steps, next)
		if next.action == actSubmit {
			steps = append(steps, step{action: actCopy, after: 40 * time.Millisecond, process: next.target.process})
		}
	}
	s.steps = steps
}

// interruptJob gives the first job from a position on the given work, and inserts a fault during that work. Some
// steps stay in between, so that the fault meets other jobs too. It returns the position of the fault.
func (s *scenario) interruptJob(from int, work time.Duration, fault step) int {
	at := from + slices.IndexFunc(s.steps[from:], func(next step) bool { return next.action == actPublish })
	if at >= from {
		fault.during = s.steps[at].job
		fault.during.ensureRuns(work, "SUCCESS")
	}
	at = min(at+5, len(s.steps))
	s.steps = slices.Insert(s.steps, at, fault)
	return at
}

// ensureRuns replaces the script of a job, and removes all that could delay or discard it.
func (j *jobSpec) ensureRuns(work time.Duration, results ...string) {
	j.script = script{Serial: j.Serial, Results: results, Work: work, Saves: true}
	j.keySpec = keySpec{}
	j.partitionKey = cmp.Or(j.partitionKey, j.tenant+"0")
	j.uniqueKey = ""
	j.idempotencyKey = fmt.Sprint("own", j.Serial)
	j.delay = 0
	j.deadline = 0
}

// awaitTimeOf returns when a step is due. hostID is that of step.during, or 0 if that job has not started.
func (c *client) awaitTimeOf(ctx context.Context, s step) (hostID int) {
	if s.during == nil {
		wait.Sleep(ctx, s.after)
		return 0
	}
	const patience = 10 * time.Second
	prefix := fmt.Sprintf("#%d/", s.during.Serial)
	for begin := time.Now(); time.Since(begin) < patience; wait.Sleep(ctx, 100*time.Millisecond) {
		for _, r := range slices.Backward(c.env.reports()) {
			if r.Run != nil && strings.HasPrefix(r.Run.Identity, prefix) {
				wait.Sleep(ctx, time.Until(r.Run.Start.Add(s.after)))
				return r.Run.Host
			}
			if r.Sighting != nil && strings.HasPrefix(r.Sighting.Identity, prefix) && r.Sighting.Outcome == core.OutcomeDiscarded {
				return 0
			}
		}
	}
	return 0
}

// aim chooses the host that a fault hits, among the ids of the live ones.
func (e *event) aim(ids []int) {
	if slices.Contains(ids, e.hostID) {
		e.host = slices.Index(ids, e.hostID)
	}
	e.hostID = ids[e.host]
}
