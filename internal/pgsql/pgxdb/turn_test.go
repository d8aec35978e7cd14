package pgxdb

import (
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/goconsumer/consumer/internal/base/poolsize"
)

func TestAStartUsesTheWholeBudgetOnlyIfItsCallsWaitLong(t *testing.T) {
	const roundTrip = 50 * time.Millisecond
	for calls, want := range map[int]int{10: poolsize.MinLimit, 120: DefaultPoolSize - 2} {
		synctest.Test(t, func(t *testing.T) {
			db := &DB{source: &source{budget: &budget{size: DefaultPoolSize}, limiter: poolsize.NewLimiter(growAfter, func(int) {})}}
			defer db.limiter.Close()
			var all sync.WaitGroup
			var inside atomic.Int64
			atOnce := make([]int, calls)
			for i := range calls {
				all.Go(func() {
					_ = db.awaitTurn(t.Context())
					defer db.endTurn()
					atOnce[i] = int(inside.Add(1))
					<-time.After(roundTrip)
					inside.Add(-1)
				})
			}
			all.Wait()
			if slices.Max(atOnce) != want {
				t.Errorf("%d calls have used %d connections, want %d", calls, slices.Max(atOnce), want)
			}
		})
	}
}
