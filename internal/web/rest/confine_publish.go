package rest

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/deadletter"
	"github.com/goconsumer/consumer/internal/base/glob"
	"github.com/goconsumer/consumer/internal/base/rawjson"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/feature/workflow"
	"github.com/goconsumer/consumer/internal/ops/manage"
	"github.com/goconsumer/consumer/internal/shared/access"
	"github.com/goconsumer/consumer/internal/shared/jobmeta"
)

// This file decides which jobs a request may put into a queue.

const (
	// idCheckTimeout bounds how long a slow tracking store delays a publish.
	idCheckTimeout = 3 * time.Second
	// idCheckReads is the number of ids of one batch that are looked up at a time.
	idCheckReads = 16
)

// dropTrustedMeta removes the members of meta that consumer would take for its own, and returns their
// names. They are no error, because a handler may copy the meta of its job to the jobs that it publishes.
func dropTrustedMeta(job *core.Job) (dropped []string) {
	members := rawjson.MemberMap(job.Meta.JSON())
	isTick := members["schedule"] != nil && members["scheduledAt"] != nil
	isStep := members["workflowRev"] != nil
	for name := range members {
		trusted := jobmeta.IsReserved(name)
		switch name { // An application may use these names too. They mean something only beside others.
		case "schedule", "scheduledAt":
			trusted = isTick
		case "workflowId", "workflowStep":
			trusted = isStep
		case "dueAt": // It only delays the job, as any caller may.
			trusted = false
		}
		if trusted {
			dropped = append(dropped, name)
		}
	}
	job.Meta.Delete(dropped...)
	return dropped
}

// checkNewJob applies to every job that a request describes: a single one, a step, or that of a schedule.
func (c *confiner) checkNewJob(grant access.Grant, process string, job *core.Job) error {
	if grant.IsFull() {
		return nil
	}
	// A job with such an id or key would count as the tick or the step, which would then be skipped.
	for _, id := range []string{job.ID, job.Meta.Text("idempotencyKey")} {
		if isTickID(id) || workflow.IsStepID(id) {
			return forbidden("token %s may not use %q as an id or idempotency key: it has the form of a schedule's or workflow's job", grant.Name, id)
		}
	}
	return c.checkType(grant, process, job.Type)
}

// checkType refuses a job type that the token lacks, or that belongs to a process which it lacks.
// The second rule is needed because a process without types runs every registered handler.
func (c *confiner) checkType(grant access.Grant, process, jobType string) error {
	if !grant.CoversType(jobType) {
		return forbidden("%s, not for type %q", describeTypes(grant), jobType)
	}
	foreign := false
	for _, p := range c.service.Config().Processes {
		switch {
		case p.Name == process && listsType(p, jobType):
			return nil
		case !grant.Covers(p.Name) && listsType(p, jobType):
			foreign = true
		}
	}
	if foreign {
		return forbidden("%s, and type %q belongs to another process; to share it, add it to the types of %s", describeLimit(grant), jobType, process)
	}
	return nil
}

// listsType ignores the pattern *, which means the same as no list.
func listsType(p *config.Process, jobType string) bool {
	return slices.ContainsFunc(p.Types, func(pattern string) bool { return pattern != "*" && glob.Match(pattern, jobType) })
}

// checkSteps is dropTrustedMeta and checkNewJob for the steps of a workflow, whose processes the token must have.
func (c *confiner) checkSteps(ctx context.Context, steps []workflow.Step) error {
	grant := grantOf(ctx)
	for _, step := range steps {
		if step.Signal != nil {
			continue
		}
		if !grant.Covers(step.Process) {
			return forbidden("%s, and step %q runs in another process", describeLimit(grant), step.Name)
		}
		dropTrustedMeta(step.Job)
		if err := c.checkNewJob(grant, step.Process, step.Job); err != nil {
			return fmt.Errorf("step %q: %w", step.Name, err)
		}
	}
	return nil
}

// checkReplay is checkType for dead letters that get another payload or another process.
func (c *confiner) checkReplay(ctx context.Context, dead *manage.DeadLetters, filter deadletter.Filter, process string) error {
	grant := grantOf(ctx)
	if !grant.Limited() {
		return nil
	}
	var refusal error
	err := dead.Select(ctx, filter, func(e *deadletter.Entry) error {
		if e.Record.Job != nil {
			refusal = c.checkType(grant, process, e.Record.Job.Type)
		}
		if refusal != nil {
			return deadletter.ErrEnough
		}
		return nil
	})
	return cmp.Or(refusal, err)
}

// claimIDs refuses a batch in which a caller's id would replace the record of somebody else's job.
// It marks the jobs as the token's, so that the token can repeat the publish and follow them.
//
// Publishing does not depend on the tracking store, so an id that cannot be looked up is accepted.
func (c *confiner) claimIDs(ctx context.Context, batch ...publication) error {
	grant := grantOf(ctx)
	jobs, err := manage.JobsOf(c.service.ForManage())
	if err != nil || reachesAllJobs(grant, access.Operate) {
		return nil //nolint:nilerr // Without tracking, there is no record to replace.
	}
	ctx, cancel := context.WithTimeout(ctx, idCheckTimeout)
	defer cancel()
	var reads sync.WaitGroup
	slots := make(chan struct{}, idCheckReads)
	refusals := make([]error, len(batch))
	for i, p := range batch {
		if !p.chosenID {
			continue
		}
		_ = p.Job.Meta.Set(jobmeta.PublishedBy, grant.Name) // A string always encodes.
		if !jobs.Healthy() {
			continue
		}
		slots <- struct{}{}
		reads.Go(func() {
			defer func() { <-slots }()
			old, err := jobs.In(p.process).Get(ctx, p.Job.ID)
			mayReplace := grant.CoversType(old.Type) && (grant.Has(access.Operate) || publisherOf(old) == grant.Name)
			if err == nil && !mayReplace {
				refusals[i] = problem(http.StatusConflict, "the id %q is taken by a job that token %s has not published: choose another", p.Job.ID, grant.Name)
			}
		})
	}
	reads.Wait()
	return cmp.Or(refusals...)
}
