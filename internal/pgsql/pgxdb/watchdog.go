package pgxdb

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/goconsumer/consumer/internal/pgsql"
)

const (
	// stallTime is how long a call may take before the watchdog looks for a cause.
	stallTime = time.Second
	// assistInterval gives a call of a store several patrols before its timeout of 2 s. The first can come too
	// early, because the session that blocks the call may have fallen silent after the call began.
	assistInterval = stallTime / 4
	// patrolInterval is for the silent sessions that stall no call: a claim skips their rows.
	patrolInterval = 5 * time.Second
	patrolTimeout  = 3 * time.Second
)

// watchdog removes the two causes for which a call can hang until TCP gives up: a server that has been
// replaced, and the silent session of another host. It runs only while its pool is in use. A nil
// watchdog does nothing.
type watchdog struct {
	db *DB

	patrolling  atomic.Bool
	patrolledAt atomic.Pointer[time.Time]
}

func newWatchdog(db *DB) *watchdog {
	w := &watchdog{db: db}
	w.patrolledAt.Store(new(time.Now()))
	return w
}

// watch observes a call until the caller calls done.
func (w *watchdog) watch() (done func()) {
	if w == nil {
		return func() {}
	}
	w.patrolAfter(patrolInterval)
	ended := make(chan struct{})
	timer := time.AfterFunc(stallTime, func() { w.assist(ended) })
	return func() {
		timer.Stop()
		close(ended)
	}
}

// assist repeats both remedies until a stalled call has ended.
func (w *watchdog) assist(ended <-chan struct{}) {
	for waited := time.Duration(0); ; waited += assistInterval {
		isWholeSecond := waited%stallTime == 0
		if waited < stallTime {
			w.patrolAfter(assistInterval / 2)
		}
		if isWholeSecond {
			w.patrolAfter(stallTime / 2)
			w.db.servers.startSearch()
		}
		select {
		case <-time.After(assistInterval):
		case <-ended:
			return
		case <-w.db.open.Done():
			return
		}
	}
}

// patrolAfter ends silent sessions in the background, unless it has done so within a time.
func (w *watchdog) patrolAfter(interval time.Duration) {
	if time.Since(*w.patrolledAt.Load()) < interval || !w.patrolling.CompareAndSwap(false, true) {
		return
	}
	w.patrolledAt.Store(new(time.Now()))
	go func() {
		defer w.patrolling.Store(false)
		ctx, cancel := context.WithTimeout(w.db.open, patrolTimeout)
		defer cancel()
		_ = pgsql.EndSilentSessions(ctx, w.db) // Other calls report an outage, and doctor names what is left.
	}()
}
