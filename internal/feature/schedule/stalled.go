package schedule

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/shared/schedule"
)

// stalledAfter is how long a shard may be due before it counts as having no host.
const stalledAfter = 30 * time.Second

func (l shard) name() string { return cmp.Or(l.Process, l.Queue) }

func (l shard) stall() host.Stall {
	return host.Stall{
		Process: l.name(),
		Message: fmt.Sprintf("run-time schedules are overdue, because no live host has their process %s", l.name()),
	}
}

// stalls reports the shards that no host serves.
func (f *Feature) stalls(ctx context.Context) (all []host.Stall) {
	c, err := openCatalog(f)
	if err != nil {
		return nil
	}
	due, _ := c.store.poll(ctx, -stalledAfter) // the checks of the store report an error
	if due == nil {
		return nil
	}
	for _, overdue := range due.shards {
		l, err := parseShard(overdue.name)
		if err != nil {
			continue
		}
		process, _ := l.declared(f)
		if !isProcessPaused(ctx, f, cmp.Or(process, l.name())) {
			all = append(all, l.stall())
		}
	}
	return all
}

// Reassign gives the run-time schedules of one process to another, and returns their number. The
// config need not have the first process.
func (f *Feature) Reassign(ctx context.Context, from, to string) (changed int, err error) {
	var failures []error
	q := schedule.Query{Process: from, Source: schedule.SourceRuntime, Limit: schedule.MaxPageSize}
	for {
		page, err := f.List(ctx, q)
		if err != nil {
			return changed, err
		}
		for _, status := range page.Schedules {
			_, err := f.Update(ctx, status.Name, func(entry *schedule.Schedule) { entry.Process = to })
			switch {
			case err == nil:
				changed++
			case errors.Is(err, host.ErrInvalid), errors.Is(err, schedule.ErrInConfig):
				failures = append(failures, err) // the others may still suit the process
			case !errors.Is(err, schedule.ErrUnknown):
				return changed, err
			}
		}
		if page.Next == "" {
			return changed, errors.Join(failures[:min(len(failures), 10)]...)
		}
		q.Cursor = page.Next
	}
}
