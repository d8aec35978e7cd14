package track

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/recordstore"
	"github.com/goconsumer/consumer/internal/shared/access"
	"github.com/goconsumer/consumer/internal/shared/jobrecord"
	"github.com/goconsumer/consumer/tracking"
)

// flushForRead lets a read see this tracker's own updates. If writes fail, the read still
// returns what is stored.
func (t *Tracker) flushForRead(ctx context.Context) {
	if !t.writes.Down() {
		_ = t.Flush(ctx) // logged, and retried in the background
	}
}

// find returns the newest visible record of an id, without its envelope.
func (t *Tracker) find(ctx context.Context, id string) (*jobrecord.Record, error) {
	t.flushForRead(ctx)
	n, err := t.store.read(ctx, id)
	if err != nil {
		return nil, storeError(err)
	}
	records := servedIn(ctx, n, t.scope)
	if len(records) == 0 {
		return nil, notFound(id)
	}
	if t.scope == "" {
		records = jobrecord.WithoutCopies(records)
	}
	return &newest(records).Record, nil
}

// loadKey returns a visible record with its envelope.
func (t *Tracker) loadKey(ctx context.Context, key string) (*jobrecord.Record, error) {
	records, err := t.store.load(ctx, []string{key})
	if len(records) == 0 || !records[0].Visible() {
		return nil, cmp.Or(storeError(err), notFound(jobrecord.IDOf(key)))
	}
	return records[0], nil
}

// jobFrom returns the envelope of the publish that r shows. loaded is the same record as it was read later, or nil if it
// is gone. The error is ErrWrongState if a later publish has replaced the envelope meanwhile.
func jobFrom(r, loaded *jobrecord.Record) (*core.Job, error) {
	if loaded == nil {
		return nil, notFound(r.ID)
	}
	if want, got := r.Current(), loaded.Current(); want == nil || got == nil || !want.Matches(&got.Identity) {
		return nil, publishedAgain(r.ID)
	}
	job, err := core.Decode(loaded.Envelope)
	if err != nil {
		return nil, fmt.Errorf("read stored job %q: %w", r.ID, err)
	}
	return job, nil
}

func (t *Tracker) getKey(ctx context.Context, key string) (tracking.Job, error) {
	r, err := t.loadKey(ctx, key)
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
func (t *Tracker) Resolve(ctx context.Context, id string) (Resolved, error) {
	if err := t.Flush(ctx); err != nil { // a buffered publish must not look like an unknown job
		return Resolved{}, err
	}
	n, err := t.store.read(ctx, id)
	if err != nil {
		return Resolved{}, storeError(err)
	}
	e, err := onlyRecord(n, servedIn(ctx, n, t.scope))
	if err != nil {
		return Resolved{}, err
	}
	record, err := t.loadKey(ctx, e.Key())
	if err != nil {
		return Resolved{}, err
	}
	job := resolvedOf(record)
	if t.isSharedWith(&e.Record, t.scope) {
		job.Process = t.scope
	}
	return job, nil
}

// Get returns a job, or ErrNotFound.
func (t *Tracker) Get(ctx context.Context, id string) (tracking.Job, error) {
	r, err := t.find(ctx, id)
	if err != nil {
		return tracking.Job{}, err
	}
	return t.getKey(ctx, r.Key())
}

// GetBySeq returns the job with a numeric id, or ErrNotFound.
func (t *Tracker) GetBySeq(ctx context.Context, seq int64) (tracking.Job, error) {
	entries, err := t.scanServed(ctx, recordstore.Range{Filter: filterOf(new(tracking.Query)), Ascending: true, From: seq - 1, Limit: 1})
	if err != nil {
		return tracking.Job{}, storeError(err)
	}
	if len(entries) == 0 || entries[0].Seq != seq {
		return tracking.Job{}, notFound(strconv.FormatInt(seq, 10))
	}
	return t.getKey(ctx, entries[0].Key)
}

// Logs returns the last 1,000 lines of a job's log, oldest first.
func (t *Tracker) Logs(ctx context.Context, id string) ([]tracking.LogLine, error) {
	r, err := t.find(ctx, id)
	if err != nil {
		return nil, err
	}
	stored, err := t.store.Logs(ctx, r.Key())
	lines := make([]tracking.LogLine, len(stored))
	for i, line := range stored {
		lines[i] = tracking.LogLine(line)
	}
	return lines, storeError(err)
}

// Counts returns the number of jobs in every state. An empty process or type matches all.
func (t *Tracker) Counts(ctx context.Context, process, jobType string) (map[tracking.State]int64, error) {
	t.flushForRead(ctx)
	parts, err := t.servedParts(ctx, process)
	if err != nil {
		return nil, storeError(err)
	}
	counts, err := t.countParts(ctx, parts, jobType)
	return counts, storeError(err)
}

// Types returns the types of the stored jobs, sorted.
func (t *Tracker) Types(ctx context.Context) ([]string, error) {
	t.flushForRead(ctx)
	types, err := t.store.Types(ctx)
	if err != nil {
		return nil, storeError(err)
	}
	types, err = t.servedTypes(ctx, distinct(types))
	return types, storeError(err)
}

// Processes returns the names of the processes that have records.
func (t *Tracker) Processes(ctx context.Context) ([]string, error) {
	names, err := t.store.Processes(ctx)
	return slices.DeleteFunc(slices.Clone(names), func(name string) bool { return !access.Serves(ctx, name) }), storeError(err)
}

// WorkTime returns the total run time of all attempts that the store has ever recorded.
func (t *Tracker) WorkTime(ctx context.Context) (time.Duration, error) {
	t.flushForRead(ctx)
	total, err := t.store.WorkTime(ctx)
	return total, storeError(err)
}

// idsOf returns the job id in each key.
func idsOf(keys []string) []string {
	ids := make([]string, len(keys))
	for i, key := range keys {
		ids[i] = jobrecord.IDOf(key)
	}
	return ids
}

func distinct(ids []string) []string { return slices.Compact(slices.Sorted(slices.Values(ids))) }

func newest(records []*jobrecord.Edit) *jobrecord.Edit {
	return slices.MaxFunc(records, func(a, b *jobrecord.Edit) int { return cmp.Compare(a.Revision, b.Revision) })
}
