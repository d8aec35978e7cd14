package rest

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/danielgtaylor/huma/v2"
	"github.com/danielgtaylor/huma/v2/adapters/humago"

	"github.com/goconsumer/consumer/internal/ops/manage"
	"github.com/goconsumer/consumer/internal/shared/access"
	"github.com/goconsumer/consumer/tracking"
)

// maxWaits is separate from maxStreams, so that waiting clients cannot lock out the event streams.
const maxWaits = 250

// waitInput's longest timeout leaves part of requestTimeout for reading the job.
type waitInput struct {
	IDPath
	TimeoutMS int `query:"timeout_ms" default:"15000" minimum:"1" maximum:"15000"`
}

func addWait(a *API) {
	a.waits.limit = maxWaits
	op := operation("GET /jobs/{id}/wait", "wait-for-job", "Get a job once it has finished or the timeout has passed")
	op.Middlewares = append(op.Middlewares, a.trackWait)
	readJobs(a, op, waitForJob)
}

// trackWait limits the open long polls, and cancels them at shutdown.
func (a *API) trackWait(call huma.Context, next func(huma.Context)) {
	r, w := humago.Unwrap(call)
	ctx, cancel := context.WithCancel(call.Context())
	defer cancel()
	if !a.waits.add(r, cancel) {
		w.Header().Set("Retry-After", "1")
		WriteProblem(w, http.StatusTooManyRequests, fmt.Sprintf("the limit of %d waiting requests is reached", maxWaits))
		return
	}
	defer a.waits.remove(r)
	next(huma.WithContext(call, ctx))
}

// waitForJob checks the job that it returns, which need not have existed when the request began.
func waitForJob(ctx context.Context, jobs *manage.Jobs, in *waitInput) (tracking.Job, error) {
	job, err := pollJob(ctx, jobs, in)
	if err != nil {
		return tracking.Job{}, err
	}
	return job, checkReach(grantOf(ctx), access.Read, job)
}

func pollJob(ctx context.Context, jobs *manage.Jobs, in *waitInput) (tracking.Job, error) {
	poll, cancel := context.WithTimeout(ctx, time.Duration(in.TimeoutMS)*time.Millisecond)
	defer cancel()
	job, err := jobs.Wait(poll, in.ID)
	switch {
	case err == nil || errors.Is(err, tracking.ErrFailed):
		return job, nil
	case ctx.Err() != nil:
		return job, problem(http.StatusServiceUnavailable, "the wait was interrupted: repeat the request")
	case poll.Err() != nil && job.State != "": // the record is that of an earlier job
		return job, nil
	case poll.Err() != nil:
		return jobs.Get(ctx, in.ID)
	}
	return job, err
}
