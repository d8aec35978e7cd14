package track

import (
	"context"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/pgsql"
	"github.com/goconsumer/consumer/internal/recordstore"
	"github.com/goconsumer/consumer/internal/recordstore/pgstore"
	"github.com/goconsumer/consumer/internal/recordstore/redisstore"
	"github.com/goconsumer/consumer/internal/shared/copublish"
	"github.com/goconsumer/consumer/internal/shared/jobrecord"
)

// publishRecords are the records of one publish, which a driver on the store's server carries in its own request; see
// package copublish. That changes no known id.
type publishRecords struct {
	*hooks
	jobs   []core.Outgoing
	states []publishState
	// positions has the index of each id in jobs, or -1 if the batch repeats the id. A single job needs none.
	positions map[string]int

	carriedBytes int
}

// publishState describes one job of a publish.
type publishState struct {
	isStored bool
	// isRefused means that the job may have a record, although the broker has not confirmed it.
	isRefused bool
}

var _ pgsql.JobRecords = (*publishRecords)(nil)

// newPublishRecords gives each job that has none a revision. As a method of hooks, it would bring the types of go-redis
// into every package that names a Tracker.
func newPublishRecords(h *hooks, jobs []core.Outgoing) *publishRecords {
	r := &publishRecords{hooks: h, jobs: jobs, states: make([]publishState, len(jobs))}
	if len(jobs) > 1 {
		r.positions = make(map[string]int, len(jobs))
	}
	for i, out := range jobs {
		if out.Job.Meta.Get(jobrecord.RevisionKey) == nil {
			jobrecord.SetRevision(out.Job, h.uniqueNow().UnixMicro())
		}
		if _, isRepeated := r.positions[out.Job.ID]; isRepeated {
			r.positions[out.Job.ID] = -1
		} else if r.positions != nil {
			r.positions[out.Job.ID] = i
		}
	}
	return r
}

func (r *publishRecords) attachTo(ctx context.Context) context.Context {
	if !r.Healthy() || r.space.full.Load() {
		return ctx
	}
	return copublish.With(ctx, r)
}

// find returns the index of a message in jobs, and whether its record can be written early.
func (r *publishRecords) find(m *core.Message) (position int, ok bool) {
	position = r.positions[m.ID]
	return position, position >= 0 && r.jobs[position].Job.ID == m.ID && m.Type != core.TypeUndecoded
}

// changesFor returns the new entries for some of the publish's messages.
func (r *publishRecords) changesFor(msgs []core.Message) []recordstore.Change {
	ids := make([]string, 0, len(msgs))
	for i := range msgs {
		if _, ok := r.find(&msgs[i]); ok {
			ids = append(ids, msgs[i].ID)
			r.carriedBytes += updateOverhead + len(msgs[i].Body)
		}
	}
	now := time.Now()
	changes := recordstore.Edit(ids, jobrecord.Encoded(nil), func(n *jobrecord.Entry) {
		u := r.publishUpdate(r.process, r.jobs[r.positions[n.ID]])
		r.rules.Apply(n, &u, now)
	})
	if indexing, hasIndex := r.store.Backend.(*indexingBackend); hasIndex {
		indexing.addTerms(changes)
	}
	return changes
}

// AreIn implements pgsql.JobRecords.
func (r *publishRecords) AreIn(db pgsql.DB) bool {
	store, isPostgres := r.backend.(*pgstore.Store)
	return isPostgres && store.Uses(db)
}

// Insert implements pgsql.JobRecords.
func (r *publishRecords) Insert(msgs []core.Message) (statements []pgsql.Statement, committed func()) {
	changes := r.changesFor(msgs)
	if len(changes) == 0 {
		return nil, func() {}
	}
	statements, conflicts := pgstore.Insert(changes)
	return statements, func() {
		for i := range changes {
			r.states[r.positions[changes[i].ID]].isStored = true
		}
		for _, id := range conflicts() {
			r.states[r.positions[id]].isStored = false
		}
	}
}

// JSON implements pgsql.JobRecords.
func (r *publishRecords) JSON(msgs []core.Message) []byte {
	changes := r.changesFor(msgs)
	if len(changes) == 0 {
		return nil
	}
	records, _ := pgstore.InsertJSON(changes) // Without them, a review records the jobs.
	return records
}

// fewPublishes is the most concurrent publishes that carry their records to Redis. More of them are faster
// with a second round trip, because they share its script.
const fewPublishes = 4

// AddTo queues the records behind their jobs, if the store is on the server of client. The driver calls
// sent once it knows whether the jobs are stored.
func (r *publishRecords) AddTo(ctx context.Context, client redis.Cmdable, pipe redis.Pipeliner, msgs []core.Message) (sent func(published bool)) {
	store, isRedis := r.backend.(*redisstore.Store)
	if !isRedis || !store.SharesServerWith(client) || r.publishing.Load() > fewPublishes {
		return func(bool) {}
	}
	// A pipeline is no transaction, so the server could refuse the jobs and take their records.
	if !r.takesJobs.Load() {
		return r.takesJobs.Store
	}
	inserted := store.Insert(ctx, pipe, r.changesFor(msgs))
	return func(published bool) {
		r.takesJobs.Store(published)
		for _, id := range inserted() {
			r.states[r.positions[id]] = publishState{isStored: true, isRefused: !published}
		}
	}
}
