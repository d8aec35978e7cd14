package tracking

import (
	"context"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/feature/tracking/track"
	"github.com/goconsumer/consumer/tracking"
)

const (
	// looksPerLimit is how often the publishers of a process count its ready records while they add max_complete of them.
	looksPerLimit = 10
	trimTimeout   = 10 * time.Second
)

// trimmer bounds the records that no worker finishes, because the workers have no tracking or another store. Only
// the publishers know such records. A queue's real backlog keeps its own.
type trimmer struct {
	feature *Feature
	tracker *track.Tracker
	limit   int // max_complete

	// running is held by the one trim under way.
	running sync.Mutex
}

// intercept trims after a random publish, so that programs which publish one job and exit take their turn.
func (t *trimmer) intercept(process string, next core.PublishFunc) core.PublishFunc {
	return func(ctx context.Context, jobs []core.Outgoing) []error {
		errs := next(ctx, jobs)
		isTurn := rand.IntN(t.limit) < len(jobs)*looksPerLimit
		if isTurn && t.running.TryLock() {
			go func() {
				defer t.running.Unlock()
				t.trim(process)
			}()
		}
		return errs
	}
}

// trim leaves its errors to the next turn.
func (t *trimmer) trim(process string) {
	ctx, cancel := context.WithTimeout(context.Background(), trimTimeout)
	defer cancel()
	counts, err := t.tracker.Queries.Counts(ctx, process, "")
	surplus := counts[tracking.StateInactive] - int64(t.limit)
	if err != nil || surplus <= 0 {
		return
	}
	backlog, isKnown := t.backlog(ctx, process)
	// The count of a long queue can be an estimate.
	surplus -= 2 * backlog
	if isKnown && surplus > 0 {
		_ = t.tracker.Retention.ForgetReady(ctx, process, surplus)
	}
}

func (t *trimmer) backlog(ctx context.Context, process string) (jobs int64, isKnown bool) {
	queues, err := t.feature.Queues.WithPrevious(ctx, process)
	if err != nil {
		return 0, false
	}
	for _, queue := range queues {
		stats, err := t.feature.Queues.InspectQueue(ctx, queue)
		if err != nil || stats.Ready == nil {
			return 0, false
		}
		for _, count := range []*int64{stats.Ready, stats.Delayed, stats.InFlight} {
			if count != nil {
				jobs += *count
			}
		}
	}
	return jobs, true
}

// wait returns when no trim is under way.
func (t *trimmer) wait() {
	t.running.Lock()
	defer t.running.Unlock()
}
