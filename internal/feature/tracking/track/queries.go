package track

import (
	"context"
	"slices"
	"strconv"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/slicex"
	"github.com/goconsumer/consumer/internal/recordstore"
	"github.com/goconsumer/consumer/internal/shared/access"
	"github.com/goconsumer/consumer/internal/shared/jobrecord"
	"github.com/goconsumer/consumer/tracking"
)

// Queries read the records. They first flush the recorder, so a program sees its own publishes and outcomes.
type Queries struct {
	store     entryStore
	options   tracking.Options
	host      jobrecord.Host
	health    *health
	recorder  *Recorder
	indexer   *indexer // nil if no field is indexed
	longWaits *longWaits
	// These end at the first Tracker.Drain, and at Tracker.Close.
	drained, closed context.Context

	scope string // the process that ids refer to; "" = any
}

// In returns the queries of Tracker.In.
func (qs *Queries) In(process string) *Queries {
	scoped := *qs
	scoped.scope = process
	return &scoped
}

// flushForRead lets a read see this tracker's own updates. If writes fail, the read still
// returns what is stored.
func (qs *Queries) flushForRead(ctx context.Context) {
	if !qs.health.writes.Down() {
		_ = qs.recorder.Flush(ctx) // logged, and retried in the background
	}
}

// find returns the newest visible record of an id, without its envelope.
func (qs *Queries) find(ctx context.Context, id string) (*jobrecord.Record, error) {
	qs.flushForRead(ctx)
	n, err := qs.store.read(ctx, id)
	if err != nil {
		return nil, storeError(err)
	}
	records := servedIn(ctx, n, qs.scope)
	if len(records) == 0 {
		return nil, notFound(id)
	}
	if qs.scope == "" {
		records = jobrecord.WithoutCopies(records)
	}
	return &newest(records).Record, nil
}

func (qs *Queries) getKey(ctx context.Context, key string) (tracking.Job, error) {
	r, err := qs.store.loadKey(ctx, key)
	if err != nil {
		return tracking.Job{}, err
	}
	return jobOf(r), nil
}

// Resolved is a job that a change is about to act on.
type Resolved struct {
	tracking.Job
	identity jobrecord.Identity
}

func resolvedOf(r *jobrecord.Record) Resolved {
	job := Resolved{Job: jobOf(r)}
	if p := r.Current(); p != nil {
		job.identity = p.Identity
	}
	return job
}

// Describes reports whether an envelope, such as that of a dead letter, comes from the publish that r shows.
func (r Resolved) Describes(envelope *core.Job) bool {
	id, _ := jobrecord.IdentityOf(envelope)
	return envelope.ID == r.ID && r.identity.Matches(&id)
}

// Resolve is Get before a change: an id that several processes use is ErrAmbiguous.
func (qs *Queries) Resolve(ctx context.Context, id string) (Resolved, error) {
	if err := qs.recorder.Flush(ctx); err != nil { // a buffered publish must not look like an unknown job
		return Resolved{}, err
	}
	n, err := qs.store.read(ctx, id)
	if err != nil {
		return Resolved{}, storeError(err)
	}
	e, err := onlyRecord(n, servedIn(ctx, n, qs.scope))
	if err != nil {
		return Resolved{}, err
	}
	record, err := qs.store.loadKey(ctx, e.Key())
	if err != nil {
		return Resolved{}, err
	}
	job := resolvedOf(record)
	if isSharedWith(qs.host, &e.Record, qs.scope) {
		job.Process = qs.scope
	}
	return job, nil
}

// Get returns a job, or ErrNotFound.
func (qs *Queries) Get(ctx context.Context, id string) (tracking.Job, error) {
	r, err := qs.find(ctx, id)
	if err != nil {
		return tracking.Job{}, err
	}
	return qs.getKey(ctx, r.Key())
}

// GetBySeq returns the job with a numeric id, or ErrNotFound.
func (qs *Queries) GetBySeq(ctx context.Context, seq int64) (tracking.Job, error) {
	entries, err := qs.scanServed(ctx, recordstore.Range{Filter: filterOf(new(tracking.Query)), Ascending: true, From: seq - 1, Limit: 1})
	if err != nil {
		return tracking.Job{}, storeError(err)
	}
	if len(entries) == 0 || entries[0].Seq != seq {
		return tracking.Job{}, notFound(strconv.FormatInt(seq, 10))
	}
	return qs.getKey(ctx, entries[0].Key)
}

// Logs returns the last 1,000 lines of a job's log, oldest first.
func (qs *Queries) Logs(ctx context.Context, id string) ([]tracking.LogLine, error) {
	r, err := qs.find(ctx, id)
	if err != nil {
		return nil, err
	}
	stored, err := qs.store.Logs(ctx, r.Key())
	lines := slicex.Map(stored, func(line jobrecord.LogLine) tracking.LogLine { return tracking.LogLine(line) })
	return lines, storeError(err)
}

// Counts returns the number of jobs in every state. An empty process or type matches all.
func (qs *Queries) Counts(ctx context.Context, process, jobType string) (map[tracking.State]int64, error) {
	qs.flushForRead(ctx)
	parts, err := qs.servedParts(ctx, process)
	if err != nil {
		return nil, storeError(err)
	}
	counts, err := qs.countParts(ctx, parts, jobType)
	return counts, storeError(err)
}

// Types returns the types of the stored jobs, sorted.
func (qs *Queries) Types(ctx context.Context) ([]string, error) {
	qs.flushForRead(ctx)
	types, err := qs.store.Types(ctx)
	if err != nil {
		return nil, storeError(err)
	}
	types, err = qs.servedTypes(ctx, distinct(types))
	return types, storeError(err)
}

// Processes returns the names of the processes that have records.
func (qs *Queries) Processes(ctx context.Context) ([]string, error) {
	names, err := qs.store.Processes(ctx)
	return slices.DeleteFunc(slices.Clone(names), func(name string) bool { return !access.Serves(ctx, name) }), storeError(err)
}

// WorkTime returns the total run time of all attempts that the store has ever recorded.
func (qs *Queries) WorkTime(ctx context.Context) (time.Duration, error) {
	qs.flushForRead(ctx)
	total, err := qs.store.WorkTime(ctx)
	return total, storeError(err)
}

// AreCancelled reports which of the messages in a process's queue a worker would drop.
func (qs *Queries) AreCancelled(ctx context.Context, process string, jobs []*core.Job) ([]bool, error) {
	cancelled := make([]bool, len(jobs))
	if len(jobs) == 0 {
		return cancelled, nil
	}
	ids := slicex.Map(jobs, func(job *core.Job) string { return job.ID })
	markers, err := qs.store.markers(ctx, ids)
	for i, job := range jobs {
		cancelled[i], _ = markers[job.ID].Cancels(new(qs.recorder.undelivered(process, job)))
	}
	return cancelled, storeError(err)
}
