package rest

import (
	"context"
	"encoding/json"
	"net/http"
	"time"

	"github.com/danielgtaylor/huma/v2"

	"github.com/goconsumer/consumer/internal/host/jobrequest"
	"github.com/goconsumer/consumer/internal/ops/manage"
	"github.com/goconsumer/consumer/internal/shared/jobmatch"
	"github.com/goconsumer/consumer/tracking"
)

// IDPath is a job id in a route.
type IDPath struct {
	ID      string `path:"id"`
	Process string `query:"process" doc:"Needed if several processes have a job with this id."`
}

func (p IDPath) process() string { return p.Process }

// scoped narrows jobs to the process that a request about one job names.
func scoped(jobs *manage.Jobs, in any) *manage.Jobs {
	if path, ok := in.(interface{ process() string }); ok {
		return jobs.In(path.process())
	}
	return jobs
}

// jobInput is a request about one job, with a body.
type jobInput[T any] struct {
	IDPath
	Body T
}

type retryInput struct {
	IDPath
	DropCheckpoint bool `query:"drop_checkpoint" doc:"Start the job from the beginning."`
}

// JobScope narrows a listing or a count.
type JobScope struct {
	Process string `query:"process"`
	Type    string `query:"type"`
}

// JobSearch holds the filters for which jobs have to be read.
type JobSearch struct {
	Priority string   `query:"priority" doc:"A name or a number."`
	Text     string   `query:"q" doc:"Text in the id, type or error, or in a value of the payload or meta, in any case."`
	Cause    string   `query:"cause" doc:"The id of a failure cause."`
	Where    []string `query:"where,explode" doc:"Exact conditions such as payload.orderId=4711 or meta.tenantId=acme. All must hold."`
}

func (s JobSearch) query(scope JobScope) (query tracking.Query, err error) {
	query = tracking.Query{Process: scope.Process, Type: scope.Type, Text: s.Text, Cause: s.Cause}
	if s.Priority != "" {
		level, err := priority(s.Priority).level()
		if err != nil {
			return query, err
		}
		query.Priority = &level
	}
	query.Where, err = joinWhere(s.Where)
	return query, err
}

type listJobsInput struct {
	JobScope
	JobSearch
	Paging
	State string `query:"state" enum:"ready,delayed,running,retrying,completed,dead,discarded,inactive,active,failed,complete" doc:"Replies say inactive for ready, active for running, failed for retrying and complete for completed. Both words are accepted here."`
	Order string `query:"order" enum:"asc,desc" default:"desc"`
}

// pageJob is a page of jobs. Its name is that of its schema in the OpenAPI document.
type pageJob struct {
	Items      []tracking.Job `json:"items" nullable:"false"`
	NextCursor string         `json:"next_cursor,omitempty" doc:"Absent on the last page."`
	Unchecked  int            `json:"unchecked,omitempty" doc:"Jobs that are left out because where is about a payload or meta that is not stored."`
}

type priorityChange struct {
	Priority priority `json:"priority"`
}

type payloadChange struct {
	Payload json.RawMessage `json:"payload" doc:"An object or an array that gives the same ordering key. It replaces the job's payload byte for byte."`
}

type timeChange struct {
	At      *time.Time `json:"at,omitempty" doc:"The new time. A past time means now."`
	DelayMS *int64     `json:"delay_ms,omitempty" minimum:"0" doc:"The new time in milliseconds from now, instead of at."`
}

type stateChange struct {
	State tracking.State `json:"state" enum:"inactive,discarded" doc:"inactive retries the job; discarded cancels it."`
}

func addJobs(a *API) {
	create := a.carriesJobs(operation("POST /jobs", "create-job", "Publish a job"))
	create.DefaultStatus = http.StatusCreated
	handle(a, create, a.publisher.createJob)

	streamJobs[pageJob](a, operation("GET /jobs", "list-jobs", "List and search jobs"), listJobs)
	readJobs(a, operation("GET /job-counts", "count-jobs", "Count jobs by state"), a.countJobs)
	readJobs(a, operation("GET /job-types", "list-job-types", "List the types of the tracked jobs"),
		func(ctx context.Context, jobs *manage.Jobs, _ *none) ([]string, error) {
			types, err := jobs.Queries.Types(ctx)
			return list(types), err
		})
	readJobs(a, operation("GET /jobs/{id}", "get-job", "Get a job"),
		func(ctx context.Context, jobs *manage.Jobs, in *IDPath) (tracking.Job, error) {
			return jobs.Get(ctx, in.ID)
		})
	streamJobs[[]tracking.LogLine](a, operation("GET /jobs/{id}/logs", "get-job-logs", "Get a job's log"),
		func(ctx context.Context, jobs *manage.Jobs, in *IDPath, out *listWriter) error {
			lines, err := jobs.Logs(ctx, in.ID)
			for i := 0; i < len(lines) && err == nil; i++ {
				err = out.add(lines[i])
			}
			return err
		})

	changeJob(a, operation("POST /jobs/{id}/cancel", "cancel-job", "Cancel a waiting or running job"),
		func(ctx context.Context, jobs *manage.Jobs, in *IDPath) error { return jobs.Cancel(ctx, in.ID) })
	changeJob(a, operation("POST /jobs/{id}/retry", "retry-job", "Run a finished job again, or a delayed job now"),
		func(ctx context.Context, jobs *manage.Jobs, in *retryInput) error {
			return jobs.DroppingCheckpoint(in.DropCheckpoint).Retry(ctx, in.ID)
		})
	changeJob(a, untimed(operation("DELETE /jobs/{id}", "delete-job", "Cancel a job and erase it")),
		func(ctx context.Context, jobs *manage.Jobs, in *IDPath) error { return jobs.Remove(ctx, in.ID) })
	changeJob(a, operation("PUT /jobs/{id}/state", "set-job-state", "Set a job's state"),
		func(ctx context.Context, jobs *manage.Jobs, in *jobInput[stateChange]) error {
			return jobs.SetState(ctx, in.ID, in.Body.State)
		})
	changeJob(a, operation("PUT /jobs/{id}/priority", "set-job-priority", "Set a waiting job's priority"),
		func(ctx context.Context, jobs *manage.Jobs, in *jobInput[priorityChange]) error {
			return setPriority(ctx, jobs, in.ID, in.Body.Priority)
		})
	changeJob(a, operation("POST /jobs/{id}/reschedule", "reschedule-job", "Move a waiting job to an earlier or later time"), reschedule)
	changeJob(a, a.carriesJobs(operation("POST /jobs/{id}/edit", "edit-job", "Run a job that blocks its key with another payload")),
		func(ctx context.Context, jobs *manage.Jobs, in *jobInput[payloadChange]) error {
			return jobs.Edit(ctx, in.ID, in.Body.Payload)
		})
}

// readJobs registers an operation that needs tracking and answers with JSON.
func readJobs[In, Out any](a *API, op huma.Operation, fn func(context.Context, *manage.Jobs, *In) (Out, error)) {
	handle(a, op, func(ctx context.Context, in *In) (out Out, err error) {
		jobs, err := manage.JobsOf(a.service.ForManage())
		if err != nil {
			return out, err
		}
		return fn(ctx, scoped(jobs, in), in)
	})
}

// streamJobs registers a listing that needs tracking.
func streamJobs[Reply, In any](a *API, op huma.Operation, fn func(context.Context, *manage.Jobs, *In, *listWriter) error) {
	handleList[Reply](a, op, a.jobLists, func(ctx context.Context, in *In, out *listWriter) error {
		jobs, err := manage.JobsOf(a.service.ForManage())
		if err != nil {
			return err
		}
		return fn(ctx, scoped(jobs, in), in, out)
	})
}

// changeJob registers an operation that needs tracking and answers 204.
func changeJob[In any](a *API, op huma.Operation, fn func(context.Context, *manage.Jobs, *In) error) {
	handleChange(a, op, func(ctx context.Context, in *In) error {
		jobs, err := manage.JobsOf(a.service.ForManage())
		if err != nil {
			return err
		}
		return fn(ctx, scoped(jobs, in), in)
	})
}

func listJobs(ctx context.Context, jobs *manage.Jobs, in *listJobsInput, out *listWriter) error {
	query, err := in.query(in.JobScope)
	if err != nil {
		return err
	}
	query.State = tracking.State(in.State)
	query.Ascending = in.Order == "asc"
	query.Limit = in.Limit
	query.Cursor = in.Cursor
	reader := jobReader{jobs: jobs, query: query}
	err = reader.each(ctx, func(job tracking.Job) error { return out.add(job) })
	out.nextCursor = reader.query.Cursor
	out.unchecked = reader.unchecked
	return err
}

func joinWhere(conditions []string) (string, error) {
	where, err := jobmatch.JoinWhere(conditions)
	if err != nil {
		return "", badRequest("where: %s", err)
	}
	return where, nil
}

func reschedule(ctx context.Context, jobs *manage.Jobs, in *jobInput[timeChange]) error {
	at, delay := in.Body.At, in.Body.DelayMS
	switch {
	case (at == nil) == (delay == nil):
		return badRequest("give either at or delay_ms")
	case at != nil:
		return jobs.Reschedule(ctx, in.ID, *at)
	case *delay > jobrequest.MaxDelayMS:
		return badRequest("a delay of %d ms is not between 0 and 100 years", *delay)
	default:
		return jobs.Reschedule(ctx, in.ID, time.Now().Add(time.Duration(*delay)*time.Millisecond))
	}
}

func setPriority(ctx context.Context, jobs *manage.Jobs, id string, p priority) error {
	level, err := p.level()
	if err != nil {
		return err
	}
	return jobs.SetPriority(ctx, id, level)
}
