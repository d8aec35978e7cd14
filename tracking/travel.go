package tracking

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/pgsql"
	"github.com/goconsumer/consumer/internal/shared/copublish"
	"github.com/goconsumer/consumer/internal/shared/jobrecord"
	"github.com/goconsumer/consumer/tracking/internal/pgstore"
	"github.com/goconsumer/consumer/tracking/internal/redisstore"
	"github.com/goconsumer/consumer/tracking/internal/storage"
)

// travellingRecords are those of one publish, for a driver on the store's own server; see package
// copublish. They assume that the ids are new. The publisher records the other jobs afterwards.
type travellingRecords struct {
	*hooks
	jobs []core.Outgoing

	// byID has a nil job for an id that the batch repeats.
	byID map[string]core.Outgoing
	// stored has the ids that have got their records.
	stored map[string]bool
	// orphans have got a record although the broker has refused their jobs.
	orphans []string
	bytes   int
}

var _ pgsql.JobRecords = (*travellingRecords)(nil)

func (r *travellingRecords) attachTo(ctx context.Context) context.Context {
	if !r.Healthy() || r.space.full.Load() {
		return ctx
	}
	return copublish.With(ctx, r)
}

// changesFor returns the new entries for some of the publish's messages.
func (r *travellingRecords) changesFor(msgs []core.Message) []storage.Change {
	if r.byID == nil {
		r.indexJobs()
	}
	ids := make([]string, 0, len(msgs))
	for _, m := range msgs {
		if r.byID[m.ID].Job != nil && m.Type != core.TypeUndecoded {
			ids = append(ids, m.ID)
			r.bytes += updateOverhead + len(m.Body)
		}
	}
	now := time.Now()
	changes := new(editBatch).edit(ids, jobrecord.Encoded(nil), func(n *jobrecord.Entry) {
		r.rules.Apply(n, &r.publishUpdate(r.process, r.byID[n.ID]).Update, now)
	})
	indexing, hasIndex := r.store.Backend.(*indexingBackend)
	if hasIndex {
		indexing.addTerms(changes)
	}
	return changes
}

func (r *travellingRecords) indexJobs() {
	r.byID = make(map[string]core.Outgoing, len(r.jobs))
	r.stored = make(map[string]bool, len(r.jobs))
	for _, out := range r.jobs {
		id := out.Job.ID
		_, isRepeated := r.byID[id]
		if isRepeated {
			out.Job = nil
		}
		r.byID[id] = out
	}
}

// AreIn implements pgsql.JobRecords.
func (r *travellingRecords) AreIn(db pgsql.DB) bool {
	store, isPostgres := r.backend.(*pgstore.Store)
	return isPostgres && store.Uses(db)
}

// Insert implements pgsql.JobRecords.
func (r *travellingRecords) Insert(msgs []core.Message) (statements []pgsql.Statement, committed func()) {
	changes := r.changesFor(msgs)
	if len(changes) == 0 {
		return nil, func() {}
	}
	statements, conflicts := pgstore.Insert(changes)
	return statements, func() {
		for i := range changes {
			r.stored[changes[i].ID] = true
		}
		for _, id := range conflicts() {
			delete(r.stored, id)
		}
	}
}

// JSON implements pgsql.JobRecords.
func (r *travellingRecords) JSON(msgs []core.Message) []byte {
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
func (r *travellingRecords) AddTo(ctx context.Context, client redis.Cmdable, pipe redis.Pipeliner, msgs []core.Message) (sent func(published bool)) {
	store, isRedis := r.backend.(*redisstore.Store)
	if !isRedis || !store.SharesServerWith(client) || r.publishing.Load() > fewPublishes {
		return func(bool) {}
	}
	inserted := store.Insert(ctx, pipe, r.changesFor(msgs))
	return func(published bool) {
		for _, id := range inserted() {
			r.stored[id] = true
			if !published {
				r.orphans = append(r.orphans, id)
			}
		}
	}
}

// finish does what follows any write.
func (r *travellingRecords) finish(ctx context.Context) {
	if len(r.stored) == 0 {
		return
	}
	r.wrote.Store(true)
	r.deleteOrphans(ctx)
	if r.space.allowance.Add(-int64(r.bytes)) < 0 {
		r.makeSpace(ctx)
	}
}

func (r *travellingRecords) deleteOrphans(ctx context.Context) {
	if len(r.orphans) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), storeTimeout)
	defer cancel()
	now := time.Now()
	// After an error they expire, as the record of any job that the broker has lost does.
	_ = r.store.modify(ctx, r.orphans, func(n *jobrecord.Entry) {
		refused, _ := jobrecord.IdentityOf(r.byID[n.ID].Job)
		e := n.Records[0]
		isUntouched := len(e.Publishes) == 1 && slices.ContainsFunc(e.Publishes, func(p jobrecord.Publish) bool { return p.Matches(&refused) })
		if isUntouched && e.Visible() && len(e.Attempts) == 0 {
			e.Remove(now)
			e.Changed = true
			e.Deleted = true
		}
	})
}

// publishInTransaction writes no record by itself, because the application may roll the jobs back.
func (h *hooks) publishInTransaction(ctx context.Context, jobs []core.Outgoing, next core.PublishFunc) []error {
	_, isPostgres := h.backend.(*pgstore.Store)
	if !isPostgres || !h.tables.pass(ctx, h.store.Check) {
		return next(ctx, jobs)
	}
	h.setRevisions(jobs)
	return next(copublish.With(ctx, &travellingRecords{hooks: h, jobs: jobs}), jobs)
}

const (
	// tableCheckTimeout is short, because the application's transaction may hold a pooler's last connection.
	tableCheckTimeout = 500 * time.Millisecond
	tableCheckPause   = 30 * time.Second
)

// tableCheck keeps a schema that is not migrated yet from failing an application's transaction.
type tableCheck struct {
	mu       sync.Mutex
	passed   bool
	failedAt time.Time
}

func (c *tableCheck) pass(ctx context.Context, check func(context.Context) error) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.passed || time.Since(c.failedAt) < tableCheckPause {
		return c.passed
	}
	ctx, cancel := context.WithTimeout(ctx, tableCheckTimeout)
	defer cancel()
	c.passed = check(ctx) == nil
	c.failedAt = time.Now()
	return c.passed
}
