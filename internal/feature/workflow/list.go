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
	"github.com/goconsumer/consumer/internal/brokerops"
	"github.com/goconsumer/consumer/internal/feature/workflow/model"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/shared/access"
	"github.com/goconsumer/consumer/internal/shared/jobmatch"
	"github.com/goconsumer/consumer/tracking"
)

const (
	maxPage = 1000

	searchPageSize = 250
	searchPages    = 40
)

func notFound(id string) error {
	return host.Errorf(tracking.ErrNotFound, "no workflow has the id %s", model.Quote(id))
}

// Reader answers questions about workflows. It changes no data, but first stores the workflows that transactions have committed.
type Reader struct{ *source }

func (r *Reader) header(ctx context.Context, id string) (*model.Header, error) {
	if id == "" {
		return nil, notFound(id)
	}
	st, err := r.open()
	if err != nil {
		return nil, err
	}
	h, err := st.Header(ctx, id)
	if err == nil && h == nil {
		// The second read does not depend on the result, because a host may have stored it and deleted its request meanwhile.
		r.Inserts.CarryOut(ctx, brokerops.WorkflowRequest, id)
		h, err = st.Header(ctx, id)
	}
	if err != nil {
		return nil, err
	}
	if h == nil {
		return nil, notFound(id)
	}
	isServed, err := r.isServed(ctx, h, h.Counts.Total)
	if err == nil && !isServed {
		return nil, notFound(id)
	}
	return h, err
}

// Get describes a workflow.
func (r *Reader) Get(ctx context.Context, id string) (model.Status, error) {
	h, err := r.header(ctx, id)
	if err != nil {
		return model.Status{}, err
	}
	r.explainStalls(ctx, h)
	return h.Status, nil
}

// Wait returns when a workflow has ended, and waits through outages. If ctx ends first, it returns
// the last status with the context's error.
func (r *Reader) Wait(ctx context.Context, id string) (model.Status, error) {
	return r.Watch(ctx, id, func(model.Status) {})
}

// Watch is Wait that passes each status of the running workflow to seen.
func (r *Reader) Watch(ctx context.Context, id string, seen func(model.Status)) (last model.Status, err error) {
	for began := time.Now(); ; {
		status, err := r.Get(ctx, id)
		switch {
		case err == nil && status.State != model.Running:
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
func (r *Reader) List(ctx context.Context, q model.Query) (model.Page, error) {
	selected := model.Listing{State: q.State, Stalled: q.Stalled, Awaiting: q.Awaiting, Limit: cmp.Or(q.Limit, 50)}
	if q.State != "" && !slices.Contains(model.States(), q.State) {
		return model.Page{}, invalid("state must be running, succeeded, failed or cancelled, not %s", model.Quote(string(q.State)))
	}
	if q.Stalled && cmp.Or(q.State, model.Running) != model.Running {
		return model.Page{}, invalid("only running workflows can be stalled, not %s ones", q.State)
	}
	if q.Awaiting && (q.Stalled || cmp.Or(q.State, model.Running) != model.Running) {
		return model.Page{}, invalid("awaiting cannot be combined with stalled, or with a state other than running")
	}
	cursor, err := checkPage(selected.Limit, q.Cursor)
	if err != nil {
		return model.Page{}, err
	}
	if q.Cursor != "" {
		selected.Before = time.UnixMicro(cursor)
	}
	st, err := r.open()
	if err != nil {
		return model.Page{}, err
	}
	if q.Cursor == "" {
		r.Inserts.CarryOut(ctx, brokerops.WorkflowRequest, "")
	}
	if q.Where != "" {
		return r.listWhere(ctx, q)
	}
	if q.Text != "" {
		return r.search(ctx, st, selected, jobmatch.NewSearch(q.Text))
	}
	return r.fill(ctx, st, selected)
}

// fill makes up for the workflows that a request may not see, with up to searchPages further pages.
func (r *Reader) fill(ctx context.Context, st model.Store, q model.Listing) (model.Page, error) {
	page, err := r.list(ctx, st, q)
	for read := 1; err == nil && access.Served(ctx) != nil && read < searchPages; read++ {
		if page.Next == "" || len(page.Workflows) >= q.Limit {
			break
		}
		rest := q
		cursor, _ := strconv.ParseInt(page.Next, 10, 64) // list has written it
		rest.Before = time.UnixMicro(cursor)
		rest.Limit -= len(page.Workflows)
		var more model.Page
		more, err = r.list(ctx, st, rest)
		page.Workflows = append(page.Workflows, more.Workflows...)
		page.Next = more.Next
	}
	return page, err
}

// search filters the pages of a listing until it has enough matches, or has read searchPages.
func (r *Reader) search(ctx context.Context, st model.Store, q model.Listing, text jobmatch.Search) (model.Page, error) {
	found, limit := []model.Status{}, q.Limit
	q.Limit = searchPageSize
	for read := 1; ; read++ {
		page, err := r.list(ctx, st, q)
		if err != nil {
			return model.Page{}, err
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
		q.Before = time.UnixMicro(cursor)
	}
}

// list reads one page. The store knows only the workflows that are stalled on a process. If the oldest active one is stalled
// without a process, no host runs, and so all active ones count as stalled.
func (r *Reader) list(ctx context.Context, st model.Store, q model.Listing) (model.Page, error) {
	oldest, counts, err := st.Headers(ctx, model.Listing{Active: true, Oldest: true, Limit: 1})
	if err != nil {
		return model.Page{}, err
	}
	r.explainStalls(ctx, oldest...)
	page := model.Page{Workflows: []model.Status{}, Totals: counts.ByState, Stalled: counts.Stalled, Awaiting: counts.Awaiting}
	noHost := len(oldest) > 0 && oldest[0].Stalled != "" && oldest[0].StalledProcess == ""
	if noHost {
		page.Stalled = counts.ByState[model.Running] - counts.Parked
	}
	onlyStalled, limit := q.Stalled, q.Limit
	if onlyStalled && noHost {
		q.Active = true
		q.Stalled = false
	}
	q.Limit++
	headers, _, err := st.Headers(ctx, q)
	if len(headers) > limit {
		headers = headers[:limit]
		page.Next = strconv.FormatInt(headers[limit-1].CreatedAt.UnixMicro(), 10)
	}
	r.explainStalls(ctx, headers...)
	for _, h := range headers {
		isServed, err := r.isServed(ctx, h, firstSteps)
		if err != nil {
			return model.Page{}, err
		}
		isSelected := !onlyStalled || h.Stalled != ""
		if isServed && isSelected {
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
		return 0, invalid("the cursor %s is not from an earlier page", model.Quote(cursor))
	}
	return position, nil
}
