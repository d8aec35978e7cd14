package manage

import (
	"context"
	"log/slog"

	"github.com/goconsumer/consumer/deadletter"
	"github.com/goconsumer/consumer/internal/deadops"
	"github.com/goconsumer/consumer/internal/host"
)

// purging is a store whose removals take the path of an erasure.
type purging struct {
	deadletter.Store
	log  *slog.Logger
	path *host.Path

	keepsRecords bool
	// isLenient lets the purge go on without the features after an error, because what they store expires by itself.
	isLenient, hasGivenUp bool
}

func (d *DeadLetters) purge(ctx context.Context, p purging, filter deadletter.Filter, opts deadops.PurgeOptions) (purged int, err error) {
	p.Store = d.Store
	p.log = d.deps.Logger()
	change := host.Change{Kind: host.Erase, Place: host.InDeadLetters, Process: d.Process.Name, KeepsRecords: p.keepsRecords}
	err = d.deps.Features.Change(ctx, change, func(path *host.Path) (err error) {
		p.path = path
		purged, err = deadops.Purge(ctx, &p, d.Own(filter), opts)
		return err
	})
	return purged, err
}

// purgeRecorded is for jobs whose records the caller erases next, which tells the features again.
func (d *DeadLetters) purgeRecorded(ctx context.Context, filter deadletter.Filter, opts deadops.PurgeOptions) (int, error) {
	return d.purge(ctx, purging{keepsRecords: true, isLenient: true}, filter, opts)
}

// Search implements deadops.Searcher.
func (p *purging) Search(ctx context.Context, filter deadletter.Filter, visit func(deadletter.Page) error) error {
	onPath := func(page deadletter.Page) error { return visit(purgingPage{page, p}) }
	searcher, canSearch := p.Store.(deadops.Searcher)
	if canSearch {
		return searcher.Search(ctx, filter, onPath)
	}
	return p.Visit(ctx, onPath)
}

type purgingPage struct {
	deadletter.Page
	*purging
}

func (p purgingPage) Remove(ctx context.Context, entries []*deadletter.Entry) (int, error) {
	var jobs []*host.ChangedJob
	for _, entry := range entries {
		if entry.Record.Job != nil && !p.hasGivenUp {
			jobs = append(jobs, &host.ChangedJob{Old: entry.Record.Job, Failure: entry.Record.Error})
		}
	}
	err := p.path.Begin(ctx, jobs)
	if err != nil && !p.isLenient {
		return 0, err
	}
	if err != nil {
		p.hasGivenUp = true
		p.log.Warn("tracking.purge_not_recorded", "error", host.Masked(err))
	}
	removed, err := p.Page.Remove(ctx, entries)
	if err != nil {
		return removed, err
	}
	return removed, p.path.Commit(ctx)
}
