package consume

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/goconsumer/consumer/internal/base/backoff"
	"github.com/goconsumer/consumer/internal/base/notify"
	"github.com/goconsumer/consumer/internal/base/wait"
	"github.com/goconsumer/consumer/transport/postgres/internal/broker"
	"github.com/goconsumer/consumer/transport/postgres/internal/lease"
	"github.com/goconsumer/consumer/transport/postgres/internal/scan"
)

// watcher wakes the idle sources of a driver when their queues have jobs, and tells all sources about pauses.
//
// A notification wakes the preferred sources at once. But there is none behind a pooler, for a job that becomes due, or
// from a transaction that commits together with another one. So the watcher also polls, with one statement for all
// queues: soon after any sign of activity, and then less and less often.
type watcher struct {
	group   *Group
	db      *broker.Database
	hurried chan struct{} // capacity 1
	// isListening is set while notifications arrive.
	isListening atomic.Bool
	// alertPolls is the number of polls after which the watcher relaxes, unless there is further activity.
	alertPolls atomic.Int64

	mu sync.Mutex
	// requested fires at requestedAt, unless that is zero.
	requested   *time.Timer
	requestedAt time.Time

	// These are owned by run.
	budget   scan.Budget
	fullScan scan.Pacer
	// scannedTo is the due time up to which the latest full scan has seen all jobs.
	scannedTo time.Time
}

// A watcher that gets notifications relaxes after some polls without any activity, and then polls less often.
const (
	// quietPollsToRelax follows work that comes without a notification: a job that a poll has found, or the turn of a key.
	quietPollsToRelax = 50
	// pollsAfterNotice are the follow-up, and one more for a commit that was slow.
	pollsAfterNotice = 2
	relaxFactor      = 5
)

func newWatcher(g *Group) *watcher {
	return &watcher{group: g, db: g.db, hurried: make(chan struct{}, 1), requested: time.NewTimer(lease.Forever)}
}

// hurry starts a series of polls at doubling intervals.
func (w *watcher) hurry() { notify.Wake(w.hurried) }

// followUp is hurry for a source whose next jobs are likely to come with a notification. One poll then finds those of
// the transactions that have committed together with the sender, and the next due time.
func (w *watcher) followUp(s *Source) {
	if s.Keys != nil || !w.isListening.Load() {
		w.hurry()
		return
	}
	w.stayAlert(s)
	w.pollWithin(minPause)
}

// stayAlert follows a sign that the queue of a source has had a job.
func (w *watcher) stayAlert(s *Source) {
	if s.Keys != nil {
		w.alertPolls.Store(quietPollsToRelax)
	} else if w.alertPolls.Load() < pollsAfterNotice {
		w.alertPolls.Store(pollsAfterNotice)
	}
}

// announce wakes the sources of a queue that this driver has changed.
func (w *watcher) announce(queue string) {
	w.wakeSources(queue)
	for _, s := range w.group.Sources.All() {
		if s.Binding.Queue == queue && s.reliesOnPolls() {
			w.followUp(s)
		}
	}
}

// pollWithin asks for one poll, unless another begins in that time anyway.
func (w *watcher) pollWithin(delay time.Duration) {
	w.mu.Lock()
	defer w.mu.Unlock()
	at := time.Now().Add(delay)
	if w.requestedAt.IsZero() || at.Before(w.requestedAt) {
		w.requestedAt = at
		w.requested.Reset(delay)
	}
}

// forgetRequest precedes a poll.
func (w *watcher) forgetRequest() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.requestedAt = time.Time{}
	w.requested.Stop()
}

// reliesOnPolls is false for a source that goes on claiming by itself. It asks for a poll once its queue is empty.
func (s *Source) reliesOnPolls() bool { return s.Keys != nil || !s.active.Load() }

func (w *watcher) wakeSources(queue string) {
	for _, s := range w.group.Sources.All() {
		if s.Binding.Queue == queue {
			s.wake()
			s.wakeIntake()
		}
	}
}

func (w *watcher) run(ctx context.Context) {
	quietPolls := 0
	timer := time.NewTimer(lease.Forever)
	defer timer.Stop()
	for {
		select {
		case <-timer.C:
		case <-w.hurried:
			quietPolls = 0
			w.alertPolls.Store(quietPollsToRelax)
			wait.Sleep(ctx, minPause) // the woken source goes first
		case <-w.requested.C:
		case <-ctx.Done():
			return
		}
		w.forgetRequest()
		sources := w.group.Sources.All()
		if len(sources) == 0 {
			continue
		}
		longest := w.longestPause(sources)
		w.group.unreviewed.ExpectSearchWithin(longest)
		nextDue, err := w.poll(ctx, sources, longest)
		quietPolls++
		w.alertPolls.Add(-1)
		next := backoff.Policy{First: minPause, Limit: longest}.Step(quietPolls)
		if err != nil {
			next = longest
		}
		if nextDue < next {
			next = nextDue
			quietPolls = 0 // more may follow, and another worker may take this one
			w.alertPolls.Store(quietPollsToRelax)
		}
		timer.Reset(next)
		wait.Sleep(ctx, w.budget.Pause()/2) // notifications still wake the sources
	}
}

func (w *watcher) longestPause(sources []*Source) time.Duration {
	longest := lease.Forever
	for _, s := range sources {
		longest = min(longest, s.options.Poll)
	}
	isBusy := slices.ContainsFunc(sources, func(s *Source) bool { return s.active.Load() })
	if w.alertPolls.Load() <= 0 && !isBusy && w.isListening.Load() {
		return max(longest, min(relaxFactor*longest, time.Second))
	}
	return longest
}
