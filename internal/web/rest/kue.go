package rest

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"strings"

	"github.com/goconsumer/consumer/internal/feature/audit"
	"github.com/goconsumer/consumer/internal/feature/tracking/track"
	"github.com/goconsumer/consumer/internal/ops/manage"
	"github.com/goconsumer/consumer/internal/shared/access"
	"github.com/goconsumer/consumer/tracking"
)

// addKue adds the routes of Kue and Vert.x Kue. They bypass huma, because OpenAPI cannot
// describe their range paths and their clients send members that must be ignored.
func addKue(a *API) {
	a.kueRoute("POST /kue/job", http.StatusOK, a.publisher.kueCreate)     // Kue
	a.kueRoute("PUT /kue/job", http.StatusCreated, a.publisher.kueCreate) // Vert.x Kue
	for pattern, fn := range map[string]kueHandler{
		"GET /kue/stats":                     kueStats,
		"GET /kue/job/types":                 kueTypes,
		"GET /kue/job/search":                kueSearch,
		"GET /kue/jobs/{type}/{state}/stats": kueTypeStats,
		"GET /kue/jobs/{range...}":           kueList,
		"GET /kue/job/{id}":                  withJob(kueGet),
		"GET /kue/job/{id}/log":              withJob(kueLog),
		"PUT /kue/job/{id}/state/{state}":    withJob(kueSetState),
		"PUT /kue/job/{id}/priority/{n}":     withJob(kueSetPriority),
		"DELETE /kue/job/{id}":               withJob(kueRemove),
		"POST /kue/inactive/{id}":            withJob(kueRetry),
	} {
		a.kueRoute(pattern, http.StatusOK, func(r *http.Request) (any, error) {
			jobs, err := manage.JobsOf(a.service.ForManage())
			if err != nil {
				return nil, err
			}
			return fn(r, jobs)
		})
	}
}

type kueHandler func(*http.Request, *manage.Jobs) (any, error)

// kueItems is a reply that is streamed as an array.
type kueItems = func(context.Context, *listWriter) error

func (a *API) kueRoute(pattern string, status int, fn func(*http.Request) (any, error)) {
	serve := func(w http.ResponseWriter, r *http.Request) {
		ctx, cancel := context.WithTimeout(r.Context(), requestTimeout)
		defer cancel()
		body, err := fn(r.WithContext(ctx))
		if err != nil {
			WriteProblem(w, statusOf(err), err.Error())
		} else if items, ok := body.(kueItems); ok {
			a.jobLists.run(w, r, func() { writeList(w, r, false, items) })
		} else {
			WriteJSON(w, status, body)
		}
	}
	if !strings.HasSuffix(pattern, " /kue/job") { // no other route reads a body
		a.mux.HandleFunc(pattern, serve)
		return
	}
	a.mux.HandleFunc(pattern, func(w http.ResponseWriter, r *http.Request) {
		a.withJobBody(w, r, func() { serve(w, r) })
	})
}

// withJob looks up the job in the path.
func withJob(fn func(*http.Request, *manage.Jobs, tracking.Job) (any, error)) kueHandler {
	return func(r *http.Request, jobs *manage.Jobs) (any, error) {
		job, jobs, err := findKueJob(r.Context(), jobs, r.PathValue("id"))
		if err != nil {
			return nil, err
		}
		if checkReach(grantOf(r.Context()), scopeForAnyJob(r), job) != nil {
			return nil, noSuchJob(r.PathValue("id"))
		}
		audit.From(r.Context()).Describe("id", job.ID)
		audit.From(r.Context()).Describe("process", job.Process)
		return fn(r, jobs, job)
	}
}

// findKueJob takes id as a numeric id, or else as a jobId, and returns the operations that reach the
// job. Numeric ids need the scope read, because counting through them lists all jobs.
func findKueJob(ctx context.Context, jobs *manage.Jobs, id string) (tracking.Job, *manage.Jobs, error) {
	grant := grantOf(ctx)
	seq, invalid := strconv.ParseUint(id, 10, 53)
	if invalid == nil && grant.Has(access.Read) {
		job, err := jobs.Queries.GetBySeq(ctx, int64(seq))
		if !errors.Is(err, tracking.ErrNotFound) && (err != nil || grant.Covers(job.Process)) {
			return job, jobs.In(job.Process), err
		}
	}
	if grant.Limited() {
		job, err := findJob(ctx, jobs, id, grant.Processes)
		return job, jobs.In(job.Process), err
	}
	job, err := jobs.Get(ctx, id)
	return job, jobs, err
}

func kueStats(r *http.Request, jobs *manage.Jobs) (any, error) {
	counts, err := jobs.Queries.Counts(r.Context(), "", "")
	if err != nil {
		return nil, err
	}
	work, err := jobs.Queries.WorkTime(r.Context())
	body := map[string]int64{"workTime": work.Milliseconds()}
	for state, n := range counts {
		body[string(kueState(state))+"Count"] += n
	}
	return body, err
}

func kueTypeStats(r *http.Request, jobs *manage.Jobs) (any, error) {
	states, err := parseKueState(r.PathValue("state"))
	if err != nil {
		return nil, err
	}
	counts, err := jobs.Queries.Counts(r.Context(), "", r.PathValue("type"))
	return map[string]int{"count": total(counts, states)}, err
}

func kueTypes(r *http.Request, jobs *manage.Jobs) (any, error) {
	types, err := jobs.Queries.Types(r.Context())
	return list(types), err
}

func kueSearch(r *http.Request, jobs *manage.Jobs) (any, error) {
	text := r.URL.Query().Get("q")
	if text == "" {
		return nil, badRequest("the query parameter q is required")
	}
	return func(ctx context.Context, out *listWriter) error {
		reader := jobReader{jobs: jobs, query: tracking.Query{Text: text, Limit: track.MaxPageSize}, toTheEnd: true} // the reply has no cursor
		return reader.each(ctx, func(job tracking.Job) error { return out.add(job.Seq) })
	}, nil
}

func kueGet(_ *http.Request, _ *manage.Jobs, job tracking.Job) (any, error) {
	return newKueJob(job), nil
}

func kueLog(_ *http.Request, jobs *manage.Jobs, job tracking.Job) (any, error) {
	return func(ctx context.Context, out *listWriter) error {
		lines, err := jobs.Logs(ctx, job.ID)
		for i := 0; i < len(lines) && err == nil; i++ {
			err = out.add(lines[i].Text)
		}
		return err
	}, nil
}

func kueSetState(r *http.Request, jobs *manage.Jobs, job tracking.Job) (any, error) {
	state, err := parseStateName(r.PathValue("state"))
	if err == nil && state != kueState(job.State) {
		err = jobs.SetState(r.Context(), job.ID, state)
	}
	return kueMessage{"updated state"}, err
}

func kueSetPriority(r *http.Request, jobs *manage.Jobs, job tracking.Job) (any, error) {
	return kueMessage{"updated priority"}, setPriority(r.Context(), jobs, job.ID, priority(r.PathValue("n")))
}

func kueRemove(r *http.Request, jobs *manage.Jobs, job tracking.Job) (any, error) {
	return kueMessage{fmt.Sprintf("job %d removed", job.Seq)}, jobs.Remove(r.Context(), job.ID)
}

func kueRetry(r *http.Request, jobs *manage.Jobs, job tracking.Job) (any, error) {
	return kueMessage{fmt.Sprintf("job %d inactive", job.Seq)}, jobs.Retry(r.Context(), job.ID)
}

type kueMessage struct {
	Message string `json:"message"`
}
