package track

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/goconsumer/consumer/internal/base/errtext"
	"github.com/goconsumer/consumer/internal/base/glob"
	"github.com/goconsumer/consumer/internal/recordstore"
	"github.com/goconsumer/consumer/internal/shared/jobmatch"
	"github.com/goconsumer/consumer/internal/shared/jobrecord"
	"github.com/goconsumer/consumer/tracking"
)

// MaxPageSize is the largest Query.Limit.
const MaxPageSize = 1000

const (
	searchLimit = 10_000 // jobs that one List call examines
	lastSeq     = recordstore.MaxSeq
)

func isSearch(q *tracking.Query) bool {
	hasTime := !q.Since.IsZero() || !q.Until.IsZero()
	return q.Text != "" || q.Priority != nil || q.Cause != "" || q.Where != "" || q.TypePattern != "" || hasTime
}

// normalize validates q, fills its defaults and returns the sequence number to start after.
func normalize(q *tracking.Query) (from int64, err error) {
	if q.State != "" {
		q.State, err = parseState(string(q.State))
		if err != nil {
			return 0, err
		}
	}
	q.Limit = cmp.Or(q.Limit, 50)
	switch {
	case q.Limit < 0 || q.Limit > MaxPageSize:
		return 0, fmt.Errorf("%w: limit %d is not between 1 and %d", tracking.ErrInvalid, q.Limit, MaxPageSize)
	case q.Cause != "" && !errtext.IsCauseID(q.Cause):
		return 0, fmt.Errorf("%w: %q is not the id of a failure cause", tracking.ErrInvalid, q.Cause)
	case q.Offset < 0:
		return 0, fmt.Errorf("%w: offset %d is negative", tracking.ErrInvalid, q.Offset)
	case q.Offset > 0 && isSearch(q):
		return 0, fmt.Errorf("%w: a search by text, priority, cause, field, type pattern or time takes a cursor, not an offset", tracking.ErrInvalid)
	case q.Cursor != "":
		from, err = strconv.ParseInt(q.Cursor, 10, 64)
		if err != nil || from < 0 || from > lastSeq {
			return 0, fmt.Errorf("%w: cursor %q is not from a previous page", tracking.ErrInvalid, q.Cursor)
		}
	case !q.Ascending:
		from = lastSeq
	}
	return from, nil
}

// filterOf returns the part of q that a store can apply.
func filterOf(q *tracking.Query) recordstore.Filter {
	filter := recordstore.Filter{Process: q.Process, Type: q.Type}
	for _, state := range tracking.States() {
		if q.State == "" || q.State == state {
			filter.States = append(filter.States, string(state))
		}
	}
	return filter
}

func matchesQuery(q *tracking.Query, job *tracking.Job) bool {
	if cmp.Or(q.Process, job.Process) != job.Process || cmp.Or(q.Type, job.Type) != job.Type || cmp.Or(q.State, job.State) != job.State {
		return false
	}
	if q.Priority != nil && *q.Priority != job.Priority {
		return false
	}
	if q.TypePattern != "" && !glob.Match(q.TypePattern, job.Type) {
		return false
	}
	if !q.Since.IsZero() && job.UpdatedAt.Before(q.Since) {
		return false
	}
	if !q.Until.IsZero() && !job.UpdatedAt.Before(q.Until) {
		return false
	}
	if q.Cause != "" && (job.Error == "" || errtext.CauseID(job.Type, job.Error) != q.Cause) {
		return false
	}
	if q.Text == "" {
		return true
	}
	return jobmatch.NewSearch(q.Text).InJob(jobmatch.Job{ID: job.ID, Type: job.Type, Error: job.Error, Meta: job.Meta, Payload: job.Payload})
}

// List returns a page of jobs, ordered by Seq.
func (qs *Queries) List(ctx context.Context, q tracking.Query) (tracking.Page, error) {
	from, err := normalize(&q)
	if err != nil {
		return tracking.Page{}, err
	}
	where, err := parseWhere(q.Where)
	if err != nil {
		return tracking.Page{}, err
	}
	qs.flushForRead(ctx)
	exact, err := qs.exactMatch(ctx, q)
	if err != nil {
		return tracking.Page{}, err
	}
	page := pageBuilder{Page: tracking.Page{Jobs: []tracking.Job{}}, query: &q, where: where, exact: exact}
	if q.Cursor == "" {
		page.Jobs = append(page.Jobs, exact...)
	}
	batch, source := q, qs.readerFor(ctx, where)
	batch.Limit = loadBatch(&qs.options)
	if !isSearch(&q) { // one extra job shows whether there is a next page
		batch.Limit = min(batch.Limit, q.Limit+1)
	}
	for examined := 0; examined < searchLimit; examined += batch.Limit {
		found, records, err := source.next(ctx, batch, from)
		if err != nil {
			return tracking.Page{}, storeError(err)
		}
		for _, r := range records {
			if page.full() {
				return page.endingAt(from), nil
			}
			page.consider(r)
			from = r.Seq
		}
		if !found.More {
			return page.Page, nil
		}
		from = found.Last
		batch.Offset = 0
		if found.Paused {
			break
		}
	}
	return page.endingAt(from), nil
}

// pageBuilder collects the matches of one call of List.
type pageBuilder struct {
	tracking.Page
	query *tracking.Query
	where conditions
	// exact has the result of exactMatch.
	exact []tracking.Job
	size  int
}

func (p *pageBuilder) full() bool {
	reachedMaxBytes := p.query.MaxBytes > 0 && p.size >= p.query.MaxBytes
	return len(p.Jobs) == p.query.Limit || reachedMaxBytes
}

func (p *pageBuilder) consider(r *jobrecord.Record) {
	job := jobOf(r)
	isExactMatch := len(p.exact) > 0 && p.exact[0].Seq == job.Seq
	if !r.Visible() || isExactMatch || !matchesQuery(p.query, &job) {
		return
	}
	switch p.where.judge(r, &job) {
	case meets:
		p.Jobs = append(p.Jobs, job)
		p.size += sizeOf(r)
	case unchecked:
		p.Unchecked++
	case differs:
	}
}

func (p *pageBuilder) endingAt(seq int64) tracking.Page {
	p.Next = strconv.FormatInt(seq, 10)
	return p.Page
}

// exactMatch returns the job whose id is the search text, which starts the first page.
func (qs *Queries) exactMatch(ctx context.Context, q tracking.Query) ([]tracking.Job, error) {
	if q.Text == "" || q.Where != "" {
		return []tracking.Job{}, nil
	}
	job, err := qs.In(q.Process).Get(ctx, q.Text)
	isFilteredOut := err == nil && !matchesQuery(&q, &job)
	if errors.Is(err, tracking.ErrNotFound) || isFilteredOut {
		return []tracking.Job{}, nil
	}
	return []tracking.Job{job}, err
}

// sizeOf estimates the memory of a loaded record.
func sizeOf(r *jobrecord.Record) int {
	size := 512 + len(r.Envelope) + len(r.Result) + len(r.Progress.Data) + len(r.Error)
	for _, a := range r.Attempts {
		size += 128 + len(a.Error)
	}
	return size
}

// parseState reads a state's name or its label, in any case.
func parseState(name string) (tracking.State, error) {
	word := strings.ToLower(name)
	var labels []string
	for _, state := range tracking.States() {
		if word == string(state) || word == state.Label() {
			return state, nil
		}
		labels = append(labels, state.Label())
	}
	return "", fmt.Errorf("%w: state %q is not one of %s", tracking.ErrInvalid, name, strings.Join(labels, ", "))
}
