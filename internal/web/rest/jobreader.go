package rest

import (
	"context"

	"github.com/goconsumer/consumer/internal/ops/manage"
	"github.com/goconsumer/consumer/tracking"
)

// A listing holds one chunk at a time. The byte limit matters with a raised max_value_size.
const (
	chunkJobs  = 32
	chunkBytes = 4 << 20
)

// jobReader reads the result of a query a chunk at a time.
type jobReader struct {
	jobs *manage.Jobs
	// query selects the jobs that follow chunk.
	query tracking.Query
	chunk []tracking.Job
	done  bool

	// toTheEnd continues a search after it has examined as many jobs as one page may.
	toTheEnd  bool
	unchecked int
}

// fill leaves the chunk empty only at the end of the result.
func (r *jobReader) fill(ctx context.Context) error {
	for len(r.chunk) == 0 && !r.done {
		query := r.query
		query.Limit = min(query.Limit, chunkJobs)
		query.MaxBytes = chunkBytes
		found, err := r.jobs.Queries.List(ctx, query)
		if err != nil {
			return err
		}
		r.chunk = found.Jobs
		r.query.Cursor = found.Next
		r.query.Offset = 0
		r.query.Limit -= len(found.Jobs)
		r.unchecked += found.Unchecked
		// A chunk below both limits means that a search has examined as many jobs as it may.
		searches := query.Text != "" || query.Priority != nil || query.Cause != "" || query.Where != ""
		exhausted := searches && len(found.Jobs) < query.Limit && valueBytes(found.Jobs) < chunkBytes/2
		stopsEarly := exhausted && !r.toTheEnd
		r.done = found.Next == "" || r.query.Limit == 0 || stopsEarly
	}
	return nil
}

func valueBytes(jobs []tracking.Job) (n int) {
	for _, job := range jobs {
		n += len(job.Payload) + len(job.Meta) + len(job.Origin) + len(job.Checkpoint) + len(job.Result) + len(job.Progress.Data)
	}
	return n
}

// each visits the result. Afterwards r.query has the cursor of the next page.
func (r *jobReader) each(ctx context.Context, visit func(tracking.Job) error) error {
	for ; ; r.chunk = r.chunk[1:] {
		if err := r.fill(ctx); err != nil || len(r.chunk) == 0 {
			return err
		}
		if err := visit(r.chunk[0]); err != nil {
			return err
		}
	}
}
