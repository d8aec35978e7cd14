package rest

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"sync"

	"github.com/danielgtaylor/huma/v2"
	"github.com/danielgtaylor/huma/v2/adapters/humago"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/errtext"
	"github.com/goconsumer/consumer/internal/feature/audit"
)

const (
	// maxBatchJobs must equal the limit in the tag of newBatch.Jobs.
	maxBatchJobs = 1000
	maxItemError = 512 // bytes; bounds the reply when a whole batch fails with a long error
)

type newBatch struct {
	Jobs []newJob `json:"jobs" maxItems:"1000" nullable:"false"`
}

type batchResult struct {
	Items []batchItem `json:"items" nullable:"false" doc:"One per job, in the order of the request."`
}

type batchItem struct {
	ID          string           `json:"id"`
	Process     string           `json:"process"`
	MaxAttempts int              `json:"max_attempts,omitempty" doc:"The limit that applies."`
	Error       *huma.ErrorModel `json:"error,omitempty" doc:"Absent if the broker confirmed the job."`
}

func addBatch(a *API) {
	op := a.carriesJobs(operation("POST /jobs/batch", "create-jobs", "Publish several jobs"))
	op.Middlewares = append(op.Middlewares, limitBatch)
	handle(a, op, a.publisher.createBatch)
}

// limitBatch refuses too many jobs before huma decodes and validates each of them, which
// can take many times the body's size in memory.
func limitBatch(call huma.Context, next func(huma.Context)) {
	r, w := humago.Unwrap(call)
	body, _ := r.Body.(bufferedBody) // set by carriesJobs
	var members map[string][]struct{}
	_ = json.Unmarshal(body.Bytes(), &members) // huma reports an invalid body
	if n := len(members["jobs"]); n > maxBatchJobs {
		WriteProblem(w, http.StatusUnprocessableEntity, fmt.Sprintf("the batch has %d jobs, and the limit is %d", n, maxBatchJobs))
		return
	}
	next(call)
}

// createBatch publishes nothing if a job is invalid. Otherwise it sends one batch per
// process, concurrently, so that an unreachable broker fails only its own jobs.
func (pub *publisher) createBatch(ctx context.Context, in *struct{ Body newBatch }) (batchResult, error) {
	items := make([]batchItem, len(in.Body.Jobs))
	batches, indexes := map[string][]core.Outgoing{}, map[string][]int{}
	checked := make([]publication, len(in.Body.Jobs))
	for i, job := range in.Body.Jobs {
		p, err := pub.prepare(grantOf(ctx), job)
		if err != nil {
			return batchResult{}, fmt.Errorf("body.jobs[%d]: %w", i, err)
		}
		checked[i] = p
		items[i] = batchItem{ID: p.Job.ID, Process: p.process, MaxAttempts: p.attemptLimit}
		batches[p.process] = append(batches[p.process], p.Outgoing)
		indexes[p.process] = append(indexes[p.process], i)
	}
	if err := pub.confiner.claimIDs(ctx, checked...); err != nil {
		return batchResult{}, err
	}
	var publishing sync.WaitGroup
	for process, batch := range batches {
		publishing.Go(func() {
			for i, err := range pub.service.Publishers.Publish(ctx, process, batch) {
				if err != nil {
					failure := publishProblem(batch[i].Job.ID, err)
					failure.Detail = errtext.Cut(failure.Detail, maxItemError)
					items[indexes[process][i]].Error = failure
				}
			}
		})
	}
	publishing.Wait()
	failed := 0
	for _, item := range items {
		if item.Error != nil {
			failed++
		}
	}
	audit.From(ctx).Describe("process", slices.Sorted(maps.Keys(batches))...)
	audit.From(ctx).Report(len(items)-failed, 0, failed, nil)
	return batchResult{items}, nil
}
