package tracking

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strconv"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/errtext"
	"github.com/goconsumer/consumer/internal/base/glob"
	"github.com/goconsumer/consumer/internal/shared/jobmatch"
	"github.com/goconsumer/consumer/internal/shared/jobrecord"
	"github.com/goconsumer/consumer/tracking/internal/storage"
)

// MaxPageSize is the largest Query.Limit.
const MaxPageSize = 1000

const (
	searchLimit = 10_000 // jobs that one List call examines
	lastSeq     = storage.MaxSeq
)

// Query selects jobs. The zero value selects the newest 50.
type Query struct {
	Process string
	Type    string // exact
	State   State

	// One call compares at most 10,000 jobs with the fields of this block, or 100,000 on PostgreSQL. So a
	// page can be short or empty and still have a Next cursor.
	Priority *core.Priority
	// Text must occur in the id, type or error, or in a value of the payload or meta, in any case.
	// Internal members of meta are not searched, and a generated id matches only by its first or
	// last 8 or more characters. The job with exactly this id comes first, however old it is.
	Text string
	// Cause is the id of a failure cause. It matches the job's type and latest error.
	Cause string
	// Where has conditions that must all hold, separated by spaces: `payload.orderId=4711
	// meta.tenant="Acme Inc"`. They compare whole values. 4711 matches the number and the string,
	// and a JSON string matches only that string. See Options.Index and Page.Unchecked.
	Where string
	// TypePattern is a job type in which * stands for any run of characters, such as order.*.
	TypePattern string
	// Since and Until bound Job.UpdatedAt, the time of the latest change. Since is inclusive, Until is not.
	Since, Until time.Time

	Ascending bool   // oldest first
	Limit     int    // default 50
	Cursor    string // Page.Next of the previous page
	Offset    int    // jobs to skip; not with a field of the block above
	// MaxBytes ends a page early, with a Next cursor, once its jobs hold about this many bytes. 0 = no limit.
	MaxBytes int
}

// Page is one page of a listing.
type Page struct {
	Jobs []Job  `json:"jobs"`
	Next string `json:"next,omitempty"` // empty on the last page
	// Unchecked counts the jobs of this page's range that may meet Query.Where, but whose payload or
	// meta is not stored. They are not in Jobs.
	Unchecked int `json:"unchecked,omitempty"`
}

func (q *Query) searches() bool {
	hasTime := !q.Since.IsZero() || !q.Until.IsZero()
	return q.Text != "" || q.Priority != nil || q.Cause != "" || q.Where != "" || q.TypePattern != "" || hasTime
}

// normalize validates q, fills its defaults and returns the sequence number to start after.
func (q *Query) normalize() (from int64, err error) {
	if q.State != "" {
		q.State, err = ParseState(string(q.State))
		if err != nil {
			return 0, err
		}
	}
	q.Limit = cmp.Or(q.Limit, 50)
	switch {
	case q.Limit < 0 || q.Limit > MaxPageSize:
		return 0, fmt.Errorf("%w: limit %d is not between 1 and %d", ErrInvalid, q.Limit, MaxPageSize)
	case q.Cause != "" && !errtext.IsCauseID(q.Cause):
		return 0, fmt.Errorf("%w: %q is not the id of a failure cause", ErrInvalid, q.Cause)
	case q.Offset < 0:
		return 0, fmt.Errorf("%w: offset %d is negative", ErrInvalid, q.Offset)
	case q.Offset > 0 && q.searches():
		return 0, fmt.Errorf("%w: a search by text, priority, cause, field, type pattern or time takes a cursor, not an offset", ErrInvalid)
	case q.Cursor != "":
		from, err = strconv.ParseInt(q.Cursor, 10, 64)
		if err != nil || from < 0 || from > lastSeq {
			return 0, fmt.Errorf("%w: cursor %q is not from a previous page", ErrInvalid, q.Cursor)
		}
	case !q.Ascending:
		from = lastSeq
	}
	return from, nil
}

// filter returns the part of q that a store can apply.
func (q *Query) filter() storage.Filter {
	filter := storage.Filter{Process: q.Process, Type: q.Type}
	for _, state := range States() {
		if q.State == "" || q.State == state {
			filter.States = append(filter.States, string(state))
		}
	}
	return filter
}

func (q *Query) matches(job *Job) bool {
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
func (t *Tracker) List(ctx context.Context, q Query) (Page, error) {
	from, err := q.normalize()
	if err != nil {
		return Page{}, err
	}
	where, err := parseWhere(q.Where)
	if err != nil {
		return Page{}, err
	}
	t.flushForRead(ctx)
	exact, err := t.exactMatch(ctx, q)
	if err != nil {
		return Page{}, err
	}
	page := pageBuilder{Page: Page{Jobs: []Job{}}, query: &q, where: where, exact: exact}
	if q.Cursor == "" {
		page.Jobs = append(page.Jobs, exact...)
	}
	batch, source := q, t.readerFor(ctx, where)
	batch.Limit = t.options.loadBatch()
	if !q.searches() { // one extra job shows whether there is a next page
		batch.Limit = min(batch.Limit, q.Limit+1)
	}
	for examined := 0; examined < searchLimit; examined += batch.Limit {
		found, records, err := source.next(ctx, batch, from)
		if err != nil {
			return Page{}, storeError(err)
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
	Page
	query *Query
	where conditions
	// exact has the result of exactMatch.
	exact []Job
	size  int
}

func (p *pageBuilder) full() bool {
	reachedMaxBytes := p.query.MaxBytes > 0 && p.size >= p.query.MaxBytes
	return len(p.Jobs) == p.query.Limit || reachedMaxBytes
}

func (p *pageBuilder) consider(r *jobrecord.Record) {
	job := jobOf(r)
	isExactMatch := len(p.exact) > 0 && p.exact[0].Seq == job.Seq
	if !r.Visible() || isExactMatch || !p.query.matches(&job) {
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

func (p *pageBuilder) endingAt(seq int64) Page {
	p.Next = strconv.FormatInt(seq, 10)
	return p.Page
}

// exactMatch returns the job whose id is the search text, which starts the first page.
func (t *Tracker) exactMatch(ctx context.Context, q Query) ([]Job, error) {
	if q.Text == "" || q.Where != "" {
		return []Job{}, nil
	}
	job, err := t.In(q.Process).Get(ctx, q.Text)
	isFilteredOut := err == nil && !q.matches(&job)
	if errors.Is(err, ErrNotFound) || isFilteredOut {
		return []Job{}, nil
	}
	return []Job{job}, err
}

// sizeOf estimates the memory of a loaded record.
func sizeOf(r *jobrecord.Record) int {
	size := 512 + len(r.Envelope) + len(r.Result) + len(r.Progress.Data) + len(r.Error)
	for _, a := range r.Attempts {
		size += 128 + len(a.Error)
	}
	return size
}
