package workflow

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strconv"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/wait"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/shared/jobmatch"
	"github.com/goconsumer/consumer/tracking"
)

const (
	maxPage = 1000

	searchPageSize = 250
	searchPages    = 40
)

func notFound(id string) error {
	return host.Errorf(tracking.ErrNotFound, "no workflow has the id %s", quote(id))
}

func describeFailure(state StepState, reason string) string {
	switch {
	case state == StepCancelled:
		return "was cancelled"
	case reason == "discarded":
		return "was discarded"
	case reason == ReasonRejected:
		return "was rejected"
	case reason == ReasonTimedOut:
		return "timed out"
	case reason == "expired":
		return "expired"
	}
	return "failed"
}

func (w *Workflows) header(ctx context.Context, id string) (*header, error) {
	if id == "" {
		return nil, notFound(id)
	}
	st, err := w.open()
	if err != nil {
		return nil, err
	}
	h, err := st.header(ctx, id)
	if h == nil && err == nil {
		return nil, notFound(id)
	}
	return h, err
}

// Get describes a workflow.
func (w *Workflows) Get(ctx context.Context, id string) (Status, error) {
	h, err := w.header(ctx, id)
	if err != nil {
		return Status{}, err
	}
	w.explainStalls(ctx, h)
	return h.Status, nil
}

// Wait returns when a workflow has ended, and waits through outages. If ctx ends first, it returns
// the last status with the context's error.
func (w *Workflows) Wait(ctx context.Context, id string) (Status, error) {
	return w.Watch(ctx, id, func(Status) {})
}

// Watch is Wait that passes each status of the running workflow to seen.
func (w *Workflows) Watch(ctx context.Context, id string, seen func(Status)) (last Status, err error) {
	for began := time.Now(); ; {
		status, err := w.Get(ctx, id)
		switch {
		case err == nil && status.State != Running:
			return status, nil
		case err == nil:
			last = status
			seen(status)
		case !errors.Is(err, core.ErrUnavailable):
			return last, err
		}
		if !wait.Sleep(ctx, min(max(time.Since(began)/20, 2*time.Millisecond), 500*time.Millisecond)) {
			return last, ctx.Err()
		}
	}
}

// List returns a page of workflows.
func (w *Workflows) List(ctx context.Context, q Query) (Page, error) {
	selected := listing{state: q.State, stalled: q.Stalled, awaiting: q.Awaiting, limit: cmp.Or(q.Limit, 50)}
	if q.State != "" && !slices.Contains(States(), q.State) {
		return Page{}, invalid("state must be running, succeeded, failed or cancelled, not %s", quote(string(q.State)))
	}
	if q.Stalled && cmp.Or(q.State, Running) != Running {
		return Page{}, invalid("only running workflows can be stalled, not %s ones", q.State)
	}
	if q.Awaiting && (q.Stalled || cmp.Or(q.State, Running) != Running) {
		return Page{}, invalid("awaiting cannot be combined with stalled, or with a state other than running")
	}
	cursor, err := checkPage(selected.limit, q.Cursor)
	if err != nil {
		return Page{}, err
	}
	if q.Cursor != "" {
		selected.before = time.UnixMicro(cursor)
	}
	st, err := w.open()
	if err != nil {
		return Page{}, err
	}
	if q.Where != "" {
		return w.listWhere(ctx, q)
	}
	if q.Text != "" {
		return w.search(ctx, st, selected, jobmatch.NewSearch(q.Text))
	}
	return w.list(ctx, st, selected)
}

// search filters the pages of a listing until it has enough matches, or has read searchPages.
func (w *Workflows) search(ctx context.Context, st store, q listing, text jobmatch.Search) (Page, error) {
	found, limit := []Status{}, q.limit
	q.limit = searchPageSize
	for read := 1; ; read++ {
		page, err := w.list(ctx, st, q)
		if err != nil {
			return Page{}, err
		}
		for _, status := range page.Workflows {
			if text.InID(status.ID) || text.InText(status.Name) {
				found = append(found, status)
			}
		}
		if len(found) > limit {
			found = found[:limit]
			page.Next = strconv.FormatInt(found[limit-1].CreatedAt.UnixMicro(), 10)
		}
		if len(found) == limit || page.Next == "" || read == searchPages {
			page.Workflows = found
			return page, nil
		}
		cursor, _ := strconv.ParseInt(page.Next, 10, 64) // list has written it
		q.before = time.UnixMicro(cursor)
	}
}

func (w *Workflows) list(ctx context.Context, st store, q listing) (Page, error) {
	oldest, counts, err := st.headers(ctx, listing{active: true, oldest: true, limit: 1})
	if err != nil {
		return Page{}, err
	}
	w.explainStalls(ctx, oldest...)
	page := Page{Workflows: []Status{}, Totals: counts.byState, Stalled: counts.stalled, Awaiting: counts.awaiting}
	noHost := len(oldest) > 0 && oldest[0].Stalled != "" && oldest[0].StalledProcess == ""
	if noHost {
		page.Stalled = counts.byState[Running] - counts.parked
	}
	onlyStalled, limit := q.stalled, q.limit
	if onlyStalled && noHost {
		q.active = true
		q.stalled = false
	}
	q.limit++
	headers, _, err := st.headers(ctx, q)
	if len(headers) > limit {
		headers = headers[:limit]
		page.Next = strconv.FormatInt(headers[limit-1].CreatedAt.UnixMicro(), 10)
	}
	w.explainStalls(ctx, headers...)
	for _, h := range headers {
		if !onlyStalled || h.Stalled != "" {
			page.Workflows = append(page.Workflows, h.Status)
		}
	}
	return page, err
}

func checkPage(limit int, cursor string) (position int64, err error) {
	if limit < 1 || limit > maxPage {
		return 0, invalid("the limit must be between 1 and %d, not %d", maxPage, limit)
	}
	position, err = strconv.ParseInt(cmp.Or(cursor, "0"), 10, 64)
	if err != nil || position < 0 {
		return 0, invalid("the cursor %s is not from an earlier page", quote(cursor))
	}
	return position, nil
}
