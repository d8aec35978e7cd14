package rest

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/feature/tracking/track"
	"github.com/goconsumer/consumer/internal/feature/workflow"
	"github.com/goconsumer/consumer/internal/host/jobrequest"
	"github.com/goconsumer/consumer/internal/ops/manage"
	"github.com/goconsumer/consumer/internal/shared/access"
	"github.com/goconsumer/consumer/internal/shared/schedule"
	"github.com/goconsumer/consumer/internal/wiring"
	"github.com/goconsumer/consumer/tracking"
)

// This file keeps the requests of a token for some processes within them. Naming another process is
// 403, whether or not it exists. A job, workflow or schedule of another process is 404.

// newJobGrace is a little longer than a wait gives a job to appear in the tracking store.
const newJobGrace = 4 * time.Second

// confiner keeps a request to the processes and job types of its token.
type confiner struct {
	service *wiring.Service // may be nil
}

// confine checks the path and the query of a request.
func (c *confiner) confine(r *http.Request, how limit) error {
	ctx, cancel := context.WithTimeout(r.Context(), requestTimeout)
	defer cancel()
	grant := grantOf(ctx)
	query, err := url.ParseQuery(r.URL.RawQuery)
	if err != nil {
		return badRequest("the query is invalid: %s", err)
	}
	if err := checkProcesses(grant, query["process"]...); err != nil {
		return err
	}
	process := query.Get("process")
	switch how {
	case unlimitable:
		return forbidden("%s, and this route covers all processes", describeLimit(grant))
	case byName:
		return checkProcesses(grant, r.PathValue("name"))
	case byQuery:
		process, err = oneProcess(grant, process)
	case byJob:
		process, err = c.processOfJob(ctx, r, process)
	case noProcess, byWorkflow, bySchedule, byInput, byOutput:
		return nil
	}
	query.Set("process", process)
	r.URL = new(*r.URL)
	r.URL.RawQuery = query.Encode()
	return err
}

// confineInput checks the decoded input of an operation, and fills in its process.
func (c *confiner) confineInput(ctx context.Context, input any) (err error) {
	grant := grantOf(ctx)
	if in, ok := input.(*eventsInput); ok && in.Job == "" && !grant.Has(access.Read) {
		return forbidden("token %s may follow only one job: add ?job=ID, or give it the scope read", grant.Name)
	}
	if in, ok := input.(*eventsInput); ok && in.Job == "" && grant.LimitsTypes() {
		return coversAllTypes(grant)
	}
	if _, ok := input.(*bulkInput); ok && grant.LimitsTypes() {
		return coversAllTypes(grant)
	}
	if !grant.Limited() {
		return nil
	}
	switch in := input.(type) {
	case *struct{ Body newJob }:
		err = c.confineJob(grant, &in.Body)
	case *struct{ Body newBatch }:
		for i := range in.Body.Jobs {
			if err := c.confineJob(grant, &in.Body.Jobs[i]); err != nil {
				return fmt.Errorf("body.jobs[%d]: %w", i, err)
			}
		}
	case *struct{ Body newSchedule }:
		in.Body.Process, err = c.ownDestination(grant, in.Body.Process, in.Body.Type)
	case *saveScheduleInput:
		in.Body.Process, err = c.ownDestination(grant, in.Body.Process, in.Body.Type)
	case *bulkInput:
		err = c.confineSelection(ctx, &in.Body)
	case *changeDeadInput[replayRequest]:
		err = checkProcesses(grant, in.Body.To)
	case *editDeadInput:
		err = checkProcesses(grant, in.Body.To)
	case *retryWorkflowInput:
		if in.Body != nil {
			err = checkProcesses(grant, in.Body.Process, in.Body.OldProcess)
		}
	}
	return err
}

func (c *confiner) confineJob(grant access.Grant, job *newJob) (err error) {
	job.Process, err = c.ownDestination(grant, job.Process, job.Type)
	return err
}

// confineSelection checks the selection first, because the added process would count as a filter.
func (c *confiner) confineSelection(ctx context.Context, s *jobSelection) error {
	selection, err := s.parse()
	if err != nil {
		return err
	}
	if _, err := track.QueryOf(selection); err != nil {
		return err
	}
	s.Process, err = oneProcess(grantOf(ctx), s.Process)
	if err != nil {
		return err
	}
	jobs, err := manage.JobsOf(c.service.ForManage())
	if err != nil {
		return err
	}
	for _, id := range s.IDs { // an id also selects a job that has moved away from the process
		job, err := findJob(ctx, jobs, id, []string{s.Process})
		if err != nil && (job.Process != "" || !errors.Is(err, tracking.ErrNotFound)) {
			return err
		}
	}
	return nil
}

func describeLimit(grant access.Grant) string {
	if !grant.Limited() {
		return describeTypes(grant)
	}
	return fmt.Sprintf("token %s is only for %s", grant.Name, strings.Join(grant.Processes, ", "))
}

// checkProcesses ignores empty names.
func checkProcesses(grant access.Grant, names ...string) error {
	for _, name := range names {
		if name != "" && !grant.Covers(name) {
			return forbidden("%s, not for process %q", describeLimit(grant), name)
		}
	}
	return nil
}

// oneProcess returns the named process, or else the only one of the token.
func oneProcess(grant access.Grant, name string) (string, error) {
	switch {
	case name != "":
		return name, checkProcesses(grant, name)
	case len(grant.Processes) > 1:
		return "", badRequest("%s: name one of them as process", describeLimit(grant))
	}
	return grant.Processes[0], nil
}

// ownConfig returns the config with only the processes of a token.
func (c *confiner) ownConfig(grant access.Grant) *config.Config {
	all := c.service.Config()
	return &config.Config{Path: all.Path, Processes: covered(grant, all.Processes, func(p *config.Process) string { return p.Name })}
}

// ownDestination returns the named process, or else the only one of a limited token that takes the type.
func (c *confiner) ownDestination(grant access.Grant, name, jobType string) (string, error) {
	if name != "" || !grant.Limited() {
		return name, checkProcesses(grant, name)
	}
	process, err := jobrequest.ProcessFor(c.ownConfig(grant), jobType)
	if err != nil {
		return "", err
	}
	return process.Name, nil
}

// processOfJob returns the process in which a request about one job may look for it.
func (c *confiner) processOfJob(ctx context.Context, r *http.Request, named string) (string, error) {
	grant, id := grantOf(ctx), r.PathValue("id")
	candidates := grant.Processes
	if named != "" {
		candidates = []string{named}
	}
	if workflows, err := c.service.Workflows.Ready(); err == nil && workflow.IsStepID(id) && strings.HasSuffix(r.Pattern, "/result") {
		// The result goes to the workflow, which needs no tracking.
		process, err := workflows.Read.ProcessOfStep(ctx, id)
		isInOtherProcess := err == nil && !slices.Contains(candidates, process)
		if errors.Is(err, tracking.ErrNotFound) || isInOtherProcess {
			return "", noSuchJob(id)
		}
		return process, err
	}
	jobs, err := manage.JobsOf(c.service.ForManage())
	if err != nil {
		return "", err
	}
	job, err := findJob(ctx, jobs, id, candidates)
	switch {
	case !errors.Is(err, tracking.ErrNotFound):
		return job.Process, err
	case job.Process != "": // it has moved to another process
		return "", err
	case len(candidates) > 1 && strings.HasSuffix(r.Pattern, "/wait"):
		return awaitProcess(ctx, jobs, id, candidates), nil
	}
	return candidates[0], nil // the route reports it, or waits for a job that is being recorded
}

func noSuchJob(id string) error { return fmt.Errorf("%w: %q", tracking.ErrNotFound, id) }

// findJob returns the job with an id in one of the candidates. For a job that has moved to a process
// which the token lacks, it returns that process with ErrNotFound.
func findJob(ctx context.Context, jobs *manage.Jobs, id string, candidates []string) (found tracking.Job, err error) {
	var moved tracking.Job
	for _, process := range candidates {
		job, err := jobs.In(process).Get(ctx, id)
		if errors.Is(err, tracking.ErrNotFound) {
			continue
		}
		switch {
		case err != nil:
			return tracking.Job{}, err
		case !grantOf(ctx).Covers(job.Process):
			moved.Process = job.Process
		case found.ID != "" && found.Process != job.Process:
			return tracking.Job{}, problem(http.StatusConflict, "%s and %s both have a job %q: name the process", found.Process, job.Process, id)
		default:
			found = job
		}
	}
	if found.ID == "" {
		return moved, noSuchJob(id)
	}
	return found, nil
}

// awaitProcess finds the process of a job that only a wait can see: one that another host has yet to
// record, or that was removed on completion. Without such a job it returns any candidate.
func awaitProcess(ctx context.Context, jobs *manage.Jobs, id string, candidates []string) string {
	ctx, cancel := context.WithTimeout(ctx, newJobGrace)
	defer cancel()
	found := make(chan string, len(candidates))
	for _, process := range candidates {
		go func() {
			_, err := jobs.In(process).Wait(ctx, id)
			if errors.Is(err, tracking.ErrNotFound) {
				process = ""
			}
			found <- process
		}()
	}
	for range candidates {
		process := <-found
		if process != "" {
			return process
		}
	}
	return candidates[0]
}

// checkWorkflow hides a workflow that has a step whose process or type the token lacks.
func (c *confiner) checkWorkflow(ctx context.Context, id string) error {
	grant := grantOf(ctx)
	if !grant.Limited() && !grant.LimitsTypes() {
		return nil
	}
	workflows, err := c.service.Workflows.Ready()
	if err != nil {
		return err
	}
	own, err := workflows.Read.RunsOnly(ctx, id, func(process, jobType string) bool { return grant.Covers(process) && grant.CoversType(jobType) })
	isOutOfReach := err == nil && !own
	if errors.Is(err, tracking.ErrNotFound) || isOutOfReach {
		return problem(http.StatusNotFound, "%s, and no workflow with the id %q runs only there", describeLimit(grant), id)
	}
	return err
}

func (c *confiner) checkSchedule(ctx context.Context, method, name string) error {
	grant := grantOf(ctx)
	status, err := c.service.Schedules.Get(ctx, name)
	unknown := errors.Is(err, schedule.ErrUnknown)
	switch {
	case unknown && method == http.MethodPut:
		return nil
	case unknown, err == nil && (!grant.Covers(status.Process) || !grant.CoversType(status.Type)):
		return problem(http.StatusNotFound, "%s, where no schedule is named %q", describeLimit(grant), name)
	case err == nil && method == http.MethodDelete && status.Source == schedule.SourceConfig:
		// It may shadow a run-time schedule of any process.
		return problem(http.StatusConflict, "schedule %q is defined in the config or the code: pause it, or change it there", name)
	}
	return err
}
