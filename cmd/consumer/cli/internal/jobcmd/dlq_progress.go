package jobcmd

import (
	"context"

	"github.com/goconsumer/consumer/cmd/consumer/cli/internal/app"
	"github.com/goconsumer/consumer/deadletter"
	"github.com/goconsumer/consumer/internal/deadops"
)

// showProgress starts a bar over the dead letters of all stores. done returns how many were printed.
func (r *dlqReader) showProgress(ctx context.Context, p *app.Program, label string, done func() int) *app.Progress {
	bar := p.StartProgress(label, func() (total int64, _ error) {
		for _, letters := range r.stores {
			count, err := letters.Count(ctx)
			if err != nil {
				return 0, err
			}
			total += count
		}
		return total, nil
	})
	visited := 0
	for _, letters := range r.stores {
		letters.Store = progressStore{Store: letters.Store, onPage: func(entries int) {
			visited += entries
			bar.At(visited, done())
		}}
	}
	return bar
}

// progressStore wraps a Store to report the size of each page that was visited.
type progressStore struct {
	deadletter.Store
	onPage func(entries int)
}

// Search implements deadops.Searcher, so that a store with indexes still uses them.
func (v progressStore) Search(ctx context.Context, f deadletter.Filter, visit func(deadletter.Page) error) error {
	counting := func(page deadletter.Page) error {
		err := visit(page)
		v.onPage(len(page.Entries()))
		return err
	}
	if searcher, ok := v.Store.(deadops.Searcher); ok {
		return searcher.Search(ctx, f, counting)
	}
	return v.Visit(ctx, counting)
}
