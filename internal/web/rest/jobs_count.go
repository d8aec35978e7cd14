package rest

import (
	"context"

	"github.com/goconsumer/consumer/internal/feature/tracking/track"
	"github.com/goconsumer/consumer/internal/ops/manage"
	"github.com/goconsumer/consumer/tracking"
)

type countJobsInput struct {
	JobScope
	JobSearch
}

type jobCounts struct {
	Inactive  int64 `json:"inactive"`
	Delayed   int64 `json:"delayed"`
	Active    int64 `json:"active"`
	Failed    int64 `json:"failed"`
	Complete  int64 `json:"complete"`
	Dead      int64 `json:"dead"`
	Discarded int64 `json:"discarded"`

	Incomplete bool `json:"incomplete,omitempty" doc:"The counts of a search are lower bounds, because it reads only as many jobs as the largest page of GET /jobs."`
}

func countsOf(n map[tracking.State]int64) jobCounts {
	return jobCounts{
		Inactive: n[tracking.StateInactive], Delayed: n[tracking.StateDelayed], Active: n[tracking.StateActive], Failed: n[tracking.StateFailed],
		Complete: n[tracking.StateComplete], Dead: n[tracking.StateDead], Discarded: n[tracking.StateDiscarded],
	}
}

// countJobs reads the sizes of the indexes, unless the request is a search.
func (a *API) countJobs(ctx context.Context, jobs *manage.Jobs, in *countJobsInput) (jobCounts, error) {
	query, err := in.query(in.JobScope)
	if err != nil {
		return jobCounts{}, err
	}
	if query == (tracking.Query{Process: in.Process, Type: in.Type}) {
		byState, err := jobs.Queries.Counts(ctx, in.Process, in.Type)
		return countsOf(byState), err
	}
	if err := a.jobLists.acquire(ctx); err != nil {
		return jobCounts{}, err
	}
	defer a.jobLists.release()
	query.Limit = track.MaxPageSize
	reader, byState := jobReader{jobs: jobs, query: query}, map[tracking.State]int64{}
	err = reader.each(ctx, func(job tracking.Job) error {
		byState[job.State]++
		return nil
	})
	counts := countsOf(byState)
	counts.Incomplete = reader.query.Cursor != ""
	return counts, err
}
