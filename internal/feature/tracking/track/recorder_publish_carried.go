package track

import (
	"context"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/recordstore"
	"github.com/goconsumer/consumer/internal/shared/jobrecord"
)

// publishRecords are the records of one publish, which a driver may carry in its own request.
type publishRecords struct {
	hooks   *hooks
	jobs    []core.Outgoing
	results []recordstore.CarryResult
	// positions has the index of each id in jobs, or -1 if the batch repeats the id. A single job needs none.
	positions map[string]int

	carriedBytes int
}

var _ recordstore.Carried = (*publishRecords)(nil)

// newPublishRecords gives each job that has none a revision.
func newPublishRecords(h *hooks, jobs []core.Outgoing) *publishRecords {
	r := &publishRecords{hooks: h, jobs: jobs, results: make([]recordstore.CarryResult, len(jobs))}
	if len(jobs) > 1 {
		r.positions = make(map[string]int, len(jobs))
	}
	for i, out := range jobs {
		if out.Job.Meta.Get(jobrecord.RevisionKey) == nil {
			jobrecord.SetRevision(out.Job, h.recorder.uniqueNow().UnixMicro())
		}
		if _, isRepeated := r.positions[out.Job.ID]; isRepeated {
			r.positions[out.Job.ID] = -1
		} else if r.positions != nil {
			r.positions[out.Job.ID] = i
		}
	}
	return r
}

// sendWith passes the jobs on with their records attached. The caller may reuse its slice, so it leaves none there.
func (r *publishRecords) sendWith(ctx context.Context, next core.PublishFunc) []error {
	for i := range r.jobs {
		r.jobs[i].Records = r
	}
	errs := next(ctx, r.jobs)
	for i := range r.jobs {
		r.jobs[i].Records = nil
	}
	return errs
}

func (r *publishRecords) Store() recordstore.Backend { return r.hooks.recorder.store.unindexed() }

func (r *publishRecords) Mark(id string, result recordstore.CarryResult) {
	r.results[r.positions[id]] = result
}

// find returns the index of a message in jobs, and whether its record can be written early.
func (r *publishRecords) find(m *core.Message) (position int, ok bool) {
	position = r.positions[m.ID]
	return position, position >= 0 && r.jobs[position].Job.ID == m.ID && m.Type != core.TypeUndecoded
}

func (r *publishRecords) Changes(msgs []core.Message) []recordstore.Change {
	ids := make([]string, 0, len(msgs))
	for i := range msgs {
		if _, ok := r.find(&msgs[i]); ok {
			ids = append(ids, msgs[i].ID)
			r.carriedBytes += updateOverhead + len(msgs[i].Body)
		}
	}
	rec, now := r.hooks.recorder, time.Now()
	changes := recordstore.Edit(ids, jobrecord.Encoded(nil), func(n *jobrecord.Entry) {
		u := rec.publishUpdate(r.hooks.site, r.jobs[r.positions[n.ID]])
		rec.rules.Apply(n, &u, now)
	})
	if indexing, hasIndex := rec.store.Backend.(*indexingBackend); hasIndex {
		indexing.addTerms(changes)
	}
	return changes
}

// fewPublishes is the most concurrent publishes that carry their records to Redis. More of them are faster
// with a second round trip, because they share its script.
const fewPublishes = 4

// MayPipeline is false after a failed publish, because the server could refuse the jobs and take their records.
func (r *publishRecords) MayPipeline() bool {
	return r.hooks.takesJobs.Load() && r.hooks.recorder.publishing.Load() <= fewPublishes
}

func (r *publishRecords) NotePipeline(isPublished bool) { r.hooks.takesJobs.Store(isPublished) }
