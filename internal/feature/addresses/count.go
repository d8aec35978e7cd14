package addresses

import (
	"cmp"
	"context"
	"errors"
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
	stats, err := p.service.InspectQueue(ctx, p.Queue)
	var dead *int64
	if err == nil && !p.SharesDeadLetters {
		dead, err = p.service.CountDead(ctx, p.Queue, stats.Dead)
	}
	valueOf := func(n *int64) int64 { return *cmp.Or(n, new(int64)) }
	return Counts{
		Waiting:      valueOf(stats.Ready) + valueOf(stats.Delayed) + valueOf(stats.InFlight),
		Dead:         valueOf(dead),
		HidesDelayed: stats.Ready != nil && stats.Delayed == nil,
	}, err
}

// CountAndMark also stores whether the address is empty. The transport of an empty one may leave the config.
func (p *Previous) CountAndMark(ctx context.Context) (Counts, error) {
	counts, err := p.Count(ctx)
	if err != nil {
		return counts, err
	}
	if counts == (Counts{}) {
		return counts, p.setMark(ctx, empty)
	}
	return counts, p.setMark(ctx, unmarked)
}

// WasEmpty reports whether the latest CountAndMark has found no job.
func (p *Previous) WasEmpty() bool { return p.entry.Mark == empty }

// Abandon gives up the jobs at the address, which then count as gone. Using the address again takes that back.
func (p *Previous) Abandon(ctx context.Context) error { return p.setMark(ctx, abandoned) }

func (p *Previous) setMark(ctx context.Context, m mark) (err error) {
	for _, e := range append([]entry{p.entry}, p.aliases...) {
		if e.Mark != m {
			e.Mark = m
			err = errors.Join(err, write(ctx, p.service, p.process, e))
		}
	}
	return err
}
