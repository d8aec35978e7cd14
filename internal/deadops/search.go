package deadops

import (
	"context"

	"github.com/goconsumer/consumer/deadletter"
)

// Searcher is implemented by stores that can apply a filter themselves, for example with an index.
type Searcher interface {
	// Search is Visit, except that it may leave out entries that f does not match. It
	// ignores f.Limit.
	Search(ctx context.Context, f deadletter.Filter, visit func(deadletter.Page) error) error
}

// search visits at least the entries that f matches.
func search(ctx context.Context, s deadletter.Store, f deadletter.Filter, visit func(deadletter.Page) error) error {
	if err := f.Check(); err != nil {
		return err
	}
	if searcher, ok := s.(Searcher); ok {
		return searcher.Search(ctx, f, visit)
	}
	return s.Visit(ctx, visit)
}

// Select visits up to f.Limit matching entries, oldest first.
func Select(ctx context.Context, s deadletter.Store, f deadletter.Filter, visit func(*deadletter.Entry) error) error {
	left := f.Limit
	return search(ctx, s, f, func(page deadletter.Page) error {
		for _, e := range page.Entries() {
			if !f.Match(e) {
				continue
			}
			if err := visit(e); err != nil {
				return err
			}
			left--
			if left == 0 {
				return deadletter.ErrEnough
			}
		}
		return nil
	})
}

// choose returns up to most entries that match and are usable, and the entries not yet examined.
func choose(f deadletter.Filter, entries []*deadletter.Entry, most int, usable func(*deadletter.Entry) bool) (chosen, rest []*deadletter.Entry) {
	for i, e := range entries {
		if !f.Match(e) || !usable(e) {
			continue
		}
		chosen = append(chosen, e)
		if len(chosen) == most {
			return chosen, entries[i+1:]
		}
	}
	return chosen, nil
}

// room caps a batch size at the part of f.Limit that remains after done entries.
func room(f deadletter.Filter, batch, done int) int {
	if f.Limit <= 0 {
		return batch
	}
	return min(batch, f.Limit-done)
}
