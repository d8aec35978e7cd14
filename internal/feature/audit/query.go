package audit

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/goconsumer/consumer/internal/host"
)

const (
	defaultPageSize = 50
	maxPageSize     = 1000
)

// Query selects entries. All its conditions must match.
type Query struct {
	Kind   Kind   // "" = all
	Text   string // matches the caller, action, target or outcome, ignoring case
	Limit  int    // default 50, at most 1,000
	Cursor string // the NextCursor of the previous page
}

// Page is one page of entries, newest first.
type Page struct {
	Items      []Entry `json:"items" nullable:"false"`
	NextCursor string  `json:"next_cursor,omitempty" doc:"Absent on the last page."`
	Shared     bool    `json:"shared" doc:"False without a shared state store. The entries are then those of this server since its start."`
	Error      string  `json:"error,omitempty" doc:"Why the stored entries are missing. The items are then those that this server has yet to store."`
}

// List returns a page of the stored entries and of those that this program has yet to store. A
// failure of the store is reported in the page. The error wraps host.ErrInvalid.
func (t *Trail) List(ctx context.Context, q Query) (Page, error) {
	from := slices.DeleteFunc(slices.Clone(lists), func(l list) bool { return q.Kind != "" && l.kind != q.Kind })
	limit := cmp.Or(q.Limit, defaultPageSize)
	switch {
	case len(from) == 0:
		return Page{}, host.Errorf(host.ErrInvalid, "the kind must be change, traffic or refused, not %q", q.Kind)
	case limit < 1 || limit > maxPageSize:
		return Page{}, host.Errorf(host.ErrInvalid, "the limit must be between 1 and %d, not %d", maxPageSize, limit)
	case q.Cursor != "" && strings.IndexByte(q.Cursor, '-') != timeDigits:
		return Page{}, host.Errorf(host.ErrInvalid, "the cursor %q is not from an earlier page", q.Cursor)
	}
	entries, shared, err := t.read(ctx, from)
	page := Page{Items: []Entry{}, Shared: shared}
	if err != nil {
		page.Error = host.Masked(err)
	}
	for _, position := range slices.Backward(slices.Sorted(maps.Keys(entries))) {
		e := entries[position]
		isOnEarlierPage := q.Cursor != "" && position >= q.Cursor
		if isOnEarlierPage || !e.contains(q.Text) {
			continue
		}
		if len(page.Items) == limit {
			page.NextCursor = page.Items[limit-1].position()
			break
		}
		page.Items = append(page.Items, e)
	}
	return page, nil
}

// read returns entries by position. It takes the pending ones first, so that none is missed on its
// way to the store.
func (t *Trail) read(ctx context.Context, from []list) (byPosition map[string]Entry, shared bool, err error) {
	var pending, stored []Entry
	for _, l := range from {
		pending = append(pending, t.queues[l].Pending()...)
	}
	st, shared, err := t.open()
	if err == nil {
		stored, err = st.read(ctx, from)
	}
	byPosition = map[string]Entry{}
	for _, e := range slices.Concat(stored, pending) {
		_, known := byPosition[e.position()]
		if !known || e.Outcome != Started {
			byPosition[e.position()] = e
		}
	}
	return byPosition, shared, err
}

const timeDigits = 19

// position sorts by time.
func (e Entry) position() string { return fmt.Sprintf("%0*d-%s", timeDigits, e.At.UnixNano(), e.ID) }

func (e Entry) contains(text string) bool {
	fields := []string{e.Caller.Via, e.Caller.Token, e.Caller.User, e.Caller.Address, e.Caller.ForwardedFor, e.Action, string(e.Outcome)}
	return slices.ContainsFunc(slices.AppendSeq(fields, maps.Values(e.Target)), func(field string) bool {
		return strings.Contains(strings.ToLower(field), strings.ToLower(text))
	})
}
