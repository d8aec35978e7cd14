// Package dlq lists, replays and purges dead letters. Records stay in the dead-letter
// topic; a compacted state topic marks the ones that were replayed or purged.
package dlq

import (
	"context"
	"maps"

	"github.com/goconsumer/consumer/deadletter"
	"github.com/goconsumer/consumer/internal/base/slicex"
	"github.com/goconsumer/consumer/internal/deadops"
	"github.com/goconsumer/consumer/transport/kafka/internal/cluster"
	"github.com/goconsumer/consumer/transport/kafka/internal/queue"
	"github.com/goconsumer/consumer/transport/kafka/internal/topics"
)

// Store is the dead letters of one group on one topic. It is safe for concurrent use.
type Store struct {
	*queue.Config
	// Local returns the topics of a replay target if one transaction can reach them.
	Local func(deadops.Target) (topics.Set, bool)
}

// Count implements deadletter.Store from the log bounds and the marks, without reading a dead
// letter.
func (l *Store) Count(ctx context.Context) (n int64, err error) {
	err = l.UseAdmin(func(adm *cluster.Admin) error {
		n, err = l.CountWith(ctx, adm)
		return err
	})
	return n, err
}

// CountWith is Count on an existing client.
func (l *Store) CountWith(ctx context.Context, adm *cluster.Admin) (int64, error) {
	dead, err := cluster.BoundsOf(ctx, adm, l.Dead())
	if err != nil || maps.Equal(dead.Start, dead.End) {
		return 0, err
	}
	state, err := l.readStateOf(ctx, adm, dead)
	if err != nil {
		return 0, err
	}
	return state.live(), nil
}

// Visit implements deadletter.Store. It merges the partitions by record timestamp, oldest
// first, and keeps the order within each.
func (l *Store) Visit(ctx context.Context, visit func(deadletter.Page) error) error {
	return l.UseAdmin(func(adm *cluster.Admin) error { return l.visit(ctx, adm, visit) })
}

func (l *Store) visit(ctx context.Context, adm *cluster.Admin, visit func(deadletter.Page) error) error {
	state, err := l.readState(ctx, adm)
	if err != nil {
		return err
	}
	r := l.newReader(adm, state)
	w := &writer{store: l, initial: state}
	defer w.close()
	for {
		letters, err := r.next(ctx)
		if err != nil || len(letters) == 0 {
			return err
		}
		page := &entryPage{writer: w, entries: slicex.Map(letters, entryOf)}
		switch err := visit(page); {
		case err == deadletter.ErrEnough:
			return nil
		case err != nil:
			return err
		}
	}
}
