package host

import (
	"context"
	"math"
	"time"
)

// UntilWoken is a pause of Poll that does not end by itself.
const UntilWoken = time.Duration(math.MaxInt64)

// turnTime is the longest time for which one poll delays another.
const turnTime = 50 * time.Millisecond

// Poll calls step until ctx ends: after a first pause, and then after each pause that step returns. A value from
// woken, which may be nil, ends a pause. The polls of a program take turns, so that an idle host needs one connection for them.
func (s *Stores) Poll(ctx context.Context, pause time.Duration, woken <-chan struct{}, step func() time.Duration) {
	for {
		var due <-chan time.Time
		if pause != UntilWoken {
			due = time.After(pause)
		}
		select {
		case <-due:
		case <-woken:
		case <-ctx.Done():
		}
		if ctx.Err() != nil {
			return
		}
		turn, endTurn := context.WithTimeout(ctx, turnTime)
		previous := s.latestTurn.Swap(new(turn.Done()))
		if previous != nil {
			<-*previous
		}
		pause = step()
		endTurn()
	}
}

// WasEmpty is state.Store.WasEmpty, and false without an open store.
func (s *Stores) WasEmpty(tableName string) (age time.Duration, wasEmpty bool) {
	store := s.opened()
	if store == nil {
		return 0, false
	}
	return store.WasEmpty(tableName)
}
