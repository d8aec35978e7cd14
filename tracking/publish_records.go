package tracking

import (
	"context"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/stack"
	"github.com/goconsumer/consumer/internal/pgsql"
	"github.com/goconsumer/consumer/internal/shared/copublish"
	"github.com/goconsumer/consumer/internal/shared/jobrecord"
	"github.com/goconsumer/consumer/tracking/internal/pgstore"
	"github.com/goconsumer/consumer/tracking/internal/redisstore"
	"github.com/goconsumer/consumer/tracking/internal/storage"
)

// publishRecords writes the records of one publish during the broker's round trip; see package copublish. A driver on the
// store's server carries them in its own request. With any other, the two requests overlap. Neither changes a known id.
type publishRecords struct {
	*hooks
	jobs   []core.Outgoing
	states []publishState
	// positions has the index of each id in jobs, or -1 if the batch repeats the id. A single job needs none.
	positions map[string]int

	sharesServer bool
	carriedBytes int
}

// publishState describes one job of a publish.
type publishState struct {
	// isFirstSend is false for a job that may have been published before with the same identity.
	isFirstSend bool
	isStored    bool
	// isRefused means that the job may have a record, although the broker has not confirmed it.
	isRefused bool
}

var (
	_ pgsql.JobRecords  = (*publishRecords)(nil)
	_ copublish.Records = (*publishRecords)(nil)
)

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
			r.states[i].isFirstSend = out.Job.Meta.Get(jobrecord.PublishIDKey) == nil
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

// Overlap implements copublish.Records. It writes early only after a publish that has succeeded, so an outage of the broker
// adds no records but those of the calls in progress.
func (r *publishRecords) Overlap(ctx context.Context, msgs []core.Message, send func() []error) []error {
	var updates map[int]*update
	if r.overlaps.Load() {
		updates = r.queueEarly(ctx, msgs)
	}
	flushed := make(chan bool, 1)
	if len(updates) > 0 {
		go func() {
			stack.Grow()
			flushed <- r.flushIfHealthy(ctx)
		}()
	}
	errs := send()
	r.overlaps.Store(errs == nil && !r.sharesServer)
	isFlushed := len(updates) > 0 && <-flushed
	for i, u := range updates {
		state := &r.states[r.positions[u.Job.ID]]
		state.isStored = isFlushed && u.Created
		state.isRefused = errs != nil && errs[i] != nil
	}
	return errs
}

// queueEarly returns its updates by the index of their messages. It leaves out repeats, because the
// refusal of a repeat must not delete the record of the earlier send.
func (r *publishRecords) queueEarly(ctx context.Context, msgs []core.Message) map[int]*update {
	updates := make(map[int]*update, len(msgs))
	for i := range msgs {
		if position, ok := r.find(&msgs[i]); ok && r.states[position].isFirstSend {
			updates[i] = r.queuePublish(ctx, r.process, r.jobs[position], jobrecord.PublishPending)
		}
	}
	return updates
}

// changesFor returns the new entries for some of the publish's messages.
func (r *publishRecords) changesFor(msgs []core.Message) []storage.Change {
	ids := make([]string, 0, len(msgs))
	for i := range msgs {
		if _, ok := r.find(&msgs[i]); ok {
			ids = append(ids, msgs[i].ID)
			r.carriedBytes += updateOverhead + len(msgs[i].Body)
		}
	}
	now := time.Now()
	changes := new(editBatch).edit(ids, jobrecord.Encoded(nil), func(n *jobrecord.Entry) {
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
	r.sharesServer = isPostgres && store.Uses(db)
	return r.sharesServer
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
	r.sharesServer = isRedis && store.SharesServerWith(client)
	if !r.sharesServer || r.publishing.Load() > fewPublishes {
		return func(bool) {}
	}
	inserted := store.Insert(ctx, pipe, r.changesFor(msgs))
	return func(published bool) {
		for _, id := range inserted() {
			r.states[r.positions[id]] = publishState{isStored: true, isRefused: !published}
		}
	}
}
