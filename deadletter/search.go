package deadletter

import "context"

// Searcher is implemented by stores that can apply a filter themselves, for example with an index.
type Searcher interface {
	// Search is Visit, except that it may leave out entries that f does not match. It
	// ignores f.Limit.
	Search(ctx context.Context, f Filter, visit func(Page) error) error
}

// search visits at least the entries that f matches.
func search(ctx context.Context, s Store, f Filter, visit func(Page) error) error {
	if err := f.Check(); err != nil {
		return err
	}
	if searcher, ok := s.(Searcher); ok {
		return searcher.Search(ctx, f, visit)
	}
	return s.Visit(ctx, visit)
}
