package consume

import (
	"context"
	"errors"
	"strings"
	"time"

	"github.com/goconsumer/consumer/internal/base/backoff"
	"github.com/goconsumer/consumer/internal/base/wait"
	"github.com/goconsumer/consumer/internal/pgsql"
	"github.com/goconsumer/consumer/internal/pgsql/pgxdb"
	"github.com/goconsumer/consumer/transport/postgres/internal/broker"
)

// followUpDelay is the time from a notification to the poll for the transactions that have committed together with its sender.
const followUpDelay = 25 * time.Millisecond

// helpPrefix precedes the name of a queue in a notification that all its workers answer at once.
const helpPrefix = "\x01"

// listen passes notifications on until ctx ends. It returns early behind a pooler, where LISTEN does not work.
// The polls and claims report why the server is unreachable.
func (w *watcher) listen(ctx context.Context) {
	retry := backoff.Policy{First: 100 * time.Millisecond, Limit: 5 * time.Second}
	failures := 0
	started := func() {
		failures = 0
		w.isListening.Store(true)
		w.hurry() // A notification may have been sent before.
	}
	for {
		err := w.db.Work.Listen(ctx, "consumer_jobs", started, w.notice)
		w.isListening.Store(false)
		failures++
		if errors.Is(err, pgxdb.ErrPooler) || !wait.Sleep(ctx, retry.Delay(failures)) {
			return
		}
	}
}

// notice handles a notification, which every host gets. An idle source that is a backup leaves the job to the others,
// and a poll wakes it if none has taken it. If this driver has sent the notification, announce wakes its sources.
func (w *watcher) notice(payload string, isOwn bool) {
	queue, needsAll := strings.CutPrefix(payload, helpPrefix)
	for _, s := range w.group.Sources.All() {
		// A transaction that has committed together with the sender may have added a job to any queue.
		delay := s.options.Poll
		if s.Binding.Queue == queue && isOwn && !needsAll {
			delay = followUpDelay
		} else if s.Binding.Queue == queue {
			delay = s.answer(needsAll)
		}
		if s.reliesOnPolls() || s.Idle.Load() {
			w.pollWithin(delay)
		}
	}
}

// answer wakes the source unless the job is for others, and returns the time within which a poll must follow.
func (s *Source) answer(needsAll bool) time.Duration {
	if needsAll {
		s.knowsOfBurst.Store(true)
	} else if s.Idle.Load() {
		delay := s.wakeOrder.ClaimDelay(0, s.options.Poll)
		if delay > 0 {
			return delay
		}
	}
	s.group.watcher.stayAlert(s)
	s.wake()
	s.wakeIntake()
	return followUpDelay
}

// callForHelp wakes all workers of the queues of some sources.
func (w *watcher) callForHelp(ctx context.Context, sources []*Source) {
	ctx, cancel := context.WithTimeout(ctx, broker.CommandTimeout)
	defer cancel()
	tx := pgsql.Begin(w.db.Work)
	defer tx.Close()
	tx.CommitAsync()
	for _, queue := range queuesOf(sources) {
		tx.Queue(pgsql.Exec(`SELECT pg_notify('consumer_jobs', left($1, 1000))`, helpPrefix+queue))
	}
	_ = tx.Commit(ctx) // Their polls find the jobs too.
}
