package postgres

import (
	"context"
	"slices"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/goconsumer/consumer/internal/backoff"
	"github.com/goconsumer/consumer/internal/notify"
	"github.com/goconsumer/consumer/internal/pgsql"
	"github.com/goconsumer/consumer/internal/pgsql/pgxdb"
	"github.com/goconsumer/consumer/internal/wait"
)

const (
	// sendNotification follows the rule of the trigger consumer_jobs_notify.
	sendNotification = `SELECT pg_notify('consumer_jobs', left($2, 1000))
		WHERE pg_try_advisory_xact_lock(hashtextextended('consumer_jobs_notify', $1::text::regclass::oid::bigint))`

	// selectNextDue returns the seconds until the next job of each of the queues $1, if it is due within $2
	// microseconds. An empty queue costs one look into the index.
	selectNextDue = `SELECT name, extract(epoch FROM greatest(min(job.due_at), now()) - now())::float8
		FROM unnest($1::text[]) AS name,
		LATERAL (SELECT priority AS lowest FROM {schema}.consumer_jobs WHERE queue = name ORDER BY priority LIMIT 1) filled,
		LATERAL generate_series(lowest, 3) AS level,
		LATERAL (SELECT due_at FROM {schema}.consumer_jobs
			WHERE queue = name AND priority = level AND due_at <= now() + $2::bigint * interval '1 microsecond' AND owner IS NULL
			ORDER BY due_at LIMIT 1) job
		GROUP BY name`

	selectPausedQueues = `SELECT queue FROM {schema}.consumer_paused_queues WHERE queue = ANY ($1)`
)

// notification returns a statement that tells other drivers about requeued jobs.
func (d *Driver) notification(queue string) pgsql.Statement {
	return pgsql.Exec(sendNotification, pgsql.Qualify(d.options.Schema, "consumer_jobs"), queue)
}

// watcher wakes the idle sources of a driver when their queues have jobs, and tells all sources about pauses.
//
// A notification wakes a source at once. But there is none behind a pooler, for a job that becomes due, or
// from a transaction that overlaps another one. So the watcher also polls, with one statement for all
// queues: often after any sign of activity, and then less and less often.
type watcher struct {
	driver  *Driver
	hurried chan struct{} // capacity 1
	budget  scanBudget    // owned by run
}

func newWatcher(d *Driver) *watcher { return &watcher{driver: d, hurried: make(chan struct{}, 1)} }

// hurry reports activity.
func (w *watcher) hurry() { notify.Wake(w.hurried) }

// announce wakes the sources of a queue that has changed.
func (w *watcher) announce(queue string) {
	for _, s := range w.driver.sources.all() {
		if s.binding.Queue == queue {
			s.wake()
		}
	}
	w.hurry()
}

func (w *watcher) run(ctx context.Context) {
	quietPolls := 0
	timer := time.NewTimer(forever)
	defer timer.Stop()
	for {
		select {
		case <-timer.C:
		case <-w.hurried:
			quietPolls = 0
			wait.Sleep(ctx, minPause) // the woken source goes first
		case <-ctx.Done():
			return
		}
		sources := w.driver.sources.all()
		if len(sources) == 0 {
			continue
		}
		longest := forever
		for _, s := range sources {
			longest = min(longest, s.options.Poll)
		}
		nextDue, err := w.poll(ctx, sources, longest)
		quietPolls++
		next := backoff.Policy{First: minPause, Limit: longest}.Step(quietPolls)
		if err != nil {
			next = longest
		}
		if nextDue < next {
			next = nextDue
			quietPolls = 0 // more may follow, and another worker may take this one
		}
		timer.Reset(next)
		wait.Sleep(ctx, w.budget.pause()/2) // notifications still wake the sources
	}
}

// poll returns the time until a delayed job is due, or forever if none is due within horizon.
func (w *watcher) poll(ctx context.Context, sources []*source, horizon time.Duration) (nextDue time.Duration, err error) {
	idle := slices.DeleteFunc(slices.Clone(sources), func(s *source) bool { return !s.idle.Load() })
	var paused []string
	dueIn := map[string]time.Duration{}
	statements := []pgsql.Statement{pgsql.Column(&paused, selectPausedQueues, queuesOf(sources))}
	if len(idle) > 0 {
		statements = append(statements, query(func(row pgsql.Row) error {
			var queue string
			var seconds float64
			err := row.Scan(&queue, &seconds)
			dueIn[queue] = time.Duration(seconds * float64(time.Second))
			return err
		}, selectNextDue, queuesOf(idle), horizon.Microseconds()))
	}
	var clock serverTime
	err = run(ctx, w.driver.work, append(statements, clock.read())...)
	w.budget.record(clock.took())
	if err != nil {
		for _, s := range idle { // their claims report the error
			s.wake()
		}
		return forever, err
	}
	for _, s := range sources {
		s.health.setPaused(slices.Contains(paused, s.binding.Queue))
	}
	nextDue = forever
	for _, s := range idle {
		left, hasJobs := dueIn[s.binding.Queue]
		switch {
		case !hasJobs || slices.Contains(paused, s.binding.Queue):
		case left > 0:
			nextDue = min(nextDue, left)
		default:
			s.cursor.rewind()
			s.wake()
		}
	}
	return nextDue, nil
}

// listen passes notifications on until ctx ends. It returns early behind a pooler, where LISTEN does not work.
func (w *watcher) listen(ctx context.Context) {
	retry := backoff.Policy{First: 100 * time.Millisecond, Limit: 5 * time.Second}
	for failures := 1; ; failures++ {
		conn, direct := w.subscribe(ctx)
		if !direct {
			return
		}
		if conn != nil {
			failures = 1
			w.relay(ctx, conn)
		}
		if !wait.Sleep(ctx, retry.Delay(failures)) {
			return
		}
	}
}

// subscribe returns a connection that listens, or nil. The polls and claims report why the server is unreachable.
func (w *watcher) subscribe(ctx context.Context) (conn *pgx.Conn, direct bool) {
	ctx, cancel := context.WithTimeout(ctx, commandTimeout)
	defer cancel()
	pooled, err := w.driver.work.Pool().Acquire(ctx)
	if err != nil {
		return nil, true
	}
	direct, err = pgxdb.IsDirect(ctx, pooled.Conn())
	if err != nil || !direct {
		pooled.Release()
		return nil, err != nil
	}
	conn = pooled.Hijack()
	_, err = conn.Exec(ctx, "LISTEN consumer_jobs")
	if err != nil {
		_ = conn.Close(ctx)
		return nil, true
	}
	return conn, true
}

// relay reads a connection until it fails, and closes it.
func (w *watcher) relay(ctx context.Context, conn *pgx.Conn) {
	w.hurry() // for what was sent before
	for {
		notification, err := conn.WaitForNotification(ctx)
		if err != nil {
			break
		}
		w.announce(notification.Payload)
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), time.Second)
	defer cancel()
	_ = conn.Close(ctx)
}
