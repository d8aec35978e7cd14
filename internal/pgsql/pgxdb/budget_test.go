package pgxdb

import (
	"context"
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

// fill takes connections for a use until it has to wait, and returns their number.
func fill(t *testing.T, b *budget, use Use) (taken int) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Millisecond)
	defer cancel()
	for ; taken <= b.size; taken++ {
		err := b.take(ctx, use)
		if errors.Is(err, context.DeadlineExceeded) {
			break
		}
	}
	return taken
}

func wantShares(t *testing.T, b *budget, want ...int) {
	t.Helper()
	got := []int{fill(t, b, Jobs), fill(t, b, Stores), fill(t, b, Urgent)}
	if !slices.Equal(got, want) {
		t.Errorf("jobs, stores and leases have got %v connections, want %v", got, want)
	}
}

func TestNoUseTakesTheWholeBudget(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		wantShares(t, &budget{size: 8}, 6, 1, 1)
		wantShares(t, &budget{size: 1}, 1, 0, 0)

		listening := &budget{size: 4}
		if !listening.startListening(func() {}) {
			t.Fatal("there is no connection for notifications")
		}
		wantShares(t, listening, 1, 1, 1)
		listening.endListening()
		wantShares(t, listening, 1, 0, 0)
	})
}

func TestUrgentWorkGoesFirst(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := &budget{size: 1}
		fill(t, b, Jobs)
		var order []Use
		for _, use := range []Use{Stores, Jobs, Urgent} {
			go func() {
				err := b.take(t.Context(), use)
				if err == nil {
					order = append(order, use)
					b.give(use)
				}
			}()
			synctest.Wait()
		}
		b.give(Jobs)
		synctest.Wait()
		if want := []Use{Urgent, Stores, Jobs}; !slices.Equal(order, want) {
			t.Errorf("the order is %v, want %v", order, want)
		}
	})
}

func TestARefusalShrinksTheBudgetForAWhile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := &budget{size: 8}
		if b.refused(0, 0) {
			t.Error("a caller waits although no connection is open")
		}
		if !b.refused(3, 0) || b.startListening(func() {}) {
			t.Error("a caller does not wait for an open connection, or the listener takes one")
		}
		wantShares(t, b, 1, 1, 1)
		time.Sleep(refusalMemory)
		wantShares(t, b, 5, 0, 0)
	})
}

func TestTheListenerGivesWayWhenConnectionsAreScarce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := &budget{size: 8}
		ctx, stop := context.WithCancel(t.Context())
		defer stop()
		b.startListening(stop)
		b.refused(2, 0)
		if ctx.Err() != nil {
			t.Error("it was stopped although two other connections are open")
		}
		b.refused(1, 0)
		if ctx.Err() == nil {
			t.Error("it keeps one of two connections")
		}
		time.Sleep(refusalMemory)
	})
}
