package rest

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"regexp"
	"strings"

	"github.com/goconsumer/consumer/internal/base/rawjson"
	"github.com/goconsumer/consumer/internal/feature/workflow"
	"github.com/goconsumer/consumer/internal/ops/manage"
	"github.com/goconsumer/consumer/internal/shared/access"
	"github.com/goconsumer/consumer/internal/shared/jobmeta"
	"github.com/goconsumer/consumer/tracking"
)

// This file decides which of the jobs in its processes a token reaches by their id. The others are 404.

var (
	// randomID matches the ids of jobid.New and the libraries, and the UUID versions 4 and 7, to which Laravel may add an attempt.
	randomID = regexp.MustCompile(`^(job_\d{14}_[0-9a-f]{12}|(?i:[0-9a-f]{8}-[0-9a-f]{4}-[47][0-9a-f]{3}-[0-9a-f]{4}-[0-9a-f]{12})(_\d+)?)$`)
	// tickID matches the ids of schedule.Schedule.JobID.
	tickID = regexp.MustCompile(`^sched_.+_\d{8}T\d{6}Z$`)
)

func isTickID(id string) bool { return tickID.MatchString(id) }

// isSecretID reports whether an id cannot be guessed. A caller that knows it has been given it, for
// example by a library that has written the job to the outbox.
func isSecretID(id string) bool { return randomID.MatchString(id) || workflow.IsStepID(id) }

// publisherOf returns the name of the token that has chosen a job's id, or "".
func publisherOf(job tracking.Job) (name string) {
	_ = json.Unmarshal(rawjson.MemberMap(job.Meta)[jobmeta.PublishedBy], &name) // It stays empty.
	return name
}

// scopeForAnyJob returns the scope with which a request may be about anybody's job.
func scopeForAnyJob(r *http.Request) access.Scope {
	if r.Method == http.MethodGet || r.Method == http.MethodHead {
		return access.Read
	}
	return access.Operate
}

// reachesAllJobs reports whether a token has a scope for every job of its processes.
func reachesAllJobs(grant access.Grant, scope access.Scope) bool {
	return grant.Has(scope) && !grant.LimitsTypes()
}

// checkReach hides a job of a type that the token lacks. Without the scope, it also hides the jobs
// of other publishers whose id can be guessed.
func checkReach(grant access.Grant, scope access.Scope, job tracking.Job) error {
	if grant.CoversType(job.Type) && (grant.Has(scope) || isSecretID(job.ID) || publisherOf(job) == grant.Name) {
		return nil
	}
	return noSuchJob(job.ID)
}

// checkJobRoute is checkReach for the job in a request's path. A wait checks the job that it returns.
func (c *confiner) checkJobRoute(r *http.Request) error {
	grant, scope, id := grantOf(r.Context()), scopeForAnyJob(r), r.PathValue("id")
	if reachesAllJobs(grant, scope) || (isSecretID(id) && !grant.LimitsTypes()) {
		return nil
	}
	jobs, err := manage.JobsOf(c.service.ForManage())
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(r.Context(), requestTimeout)
	defer cancel()
	job, err := jobs.In(r.URL.Query().Get("process")).Get(ctx, id)
	switch {
	case err == nil:
		return checkReach(grant, scope, job)
	case strings.HasSuffix(r.Pattern, "/wait"):
		return nil
	}
	return err
}

// eventFilter passes the events of the jobs that a token reaches.
type eventFilter struct {
	grant access.Grant
	jobs  *manage.Jobs
	// hidden is the latest answer of checkReach. It stands once the job has been removed.
	hidden bool
}

func (f *eventFilter) passes(ctx context.Context, event tracking.Event) bool {
	switch {
	case event.Name == tracking.EventGap:
		return true
	case !f.grant.Covers(event.Process) || !f.grant.CoversType(event.Type):
		return false
	case f.grant.Has(access.Read) || isSecretID(event.JobID):
		return true
	case isTickID(event.JobID):
		return false
	}
	job, err := f.jobs.In(event.Process).Get(ctx, event.JobID)
	if !errors.Is(err, tracking.ErrNotFound) {
		f.hidden = err != nil || checkReach(f.grant, access.Read, job) != nil
	}
	return !f.hidden
}

func describeTypes(grant access.Grant) string {
	return fmt.Sprintf("token %s is only for jobs of the types %s", grant.Name, strings.Join(grant.Types, ", "))
}

func coversAllTypes(grant access.Grant) error {
	return forbidden("%s, and this route covers all types", describeTypes(grant))
}
