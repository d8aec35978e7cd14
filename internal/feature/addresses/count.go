package addresses

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"

	"github.com/goconsumer/consumer/internal/shared/address"
)

// Counts are the jobs at a previous address.
type Counts struct {
	// Waiting includes the delayed jobs, and those that a stopped worker has left in flight.
	Waiting int64
	Dead    int64
	// HidesDelayed means that the broker cannot count its delayed jobs.
	HidesDelayed bool
}

// Count needs a Queue.
func (p *Previous) Count(ctx context.Context) (Counts, error) {
	stats, err := p.book.Queues.InspectQueue(ctx, p.Queue)
	var dead *int64
	if err == nil && !p.SharesDeadLetters {
		dead, err = p.book.Queues.CountDead(ctx, p.Queue, stats.Dead)
	}
	valueOf := func(n *int64) int64 { return *cmp.Or(n, new(int64)) }
	return Counts{
		Waiting:      valueOf(stats.Ready) + valueOf(stats.Delayed) + valueOf(stats.InFlight),
		Dead:         valueOf(dead),
		HidesDelayed: stats.Ready != nil && stats.Delayed == nil,
	}, err
}

// Doubtful counts the waiting jobs that may have run already, because the broker has forgotten its position. It needs a Queue.
func (p *Previous) Doubtful(ctx context.Context) (int64, error) {
	progress, err := p.progress(ctx)
	return progress.Doubtful(p.entry.ByHost), err
}

func (p *Previous) progress(ctx context.Context) (address.Progress, error) {
	driver, err := p.book.Connections.CurrentDriver(p.Queue.Transport)
	keeper, keepsFinished := driver.(address.PositionKeeper)
	if !keepsFinished {
		return address.Progress{Layout: p.entry.Layout}, err
	}
	return keeper.Progress(ctx, p.book.Binding(p.Queue), p.entry.Layout)
}

// CountAndMark also stores whether the address is empty, and the broker's positions in it. The transport of an empty
// one may leave the config.
func (p *Previous) CountAndMark(ctx context.Context) (Counts, error) {
	counts, err := p.Count(ctx)
	if err != nil {
		return counts, err
	}
	progress, err := p.progress(ctx)
	if err != nil {
		return counts, err
	}
	if counts == (Counts{}) {
		return counts, p.update(ctx, empty, progress.Layout)
	}
	return counts, p.update(ctx, unmarked, progress.Layout)
}

// WasEmpty reports whether the latest CountAndMark has found no job.
func (p *Previous) WasEmpty() bool { return p.entry.Mark == empty }

// Abandon gives up the jobs at the address, which then count as gone. Using the address again takes that back.
func (p *Previous) Abandon(ctx context.Context) error {
	return p.update(ctx, abandoned, p.entry.Layout)
}

// update gives the entry and its aliases the mark, and the entry alone the layout.
func (p *Previous) update(ctx context.Context, m mark, layout json.RawMessage) (err error) {
	if p.entry.Mark != m || !bytes.Equal(p.entry.Layout, layout) {
		e := p.entry
		e.Mark = m
		e.Layout = layout
		err = p.book.write(ctx, p.process, e)
	}
	for _, e := range p.aliases {
		if e.Mark != m {
			e.Mark = m
			err = errors.Join(err, p.book.write(ctx, p.process, e))
		}
	}
	return err
}
