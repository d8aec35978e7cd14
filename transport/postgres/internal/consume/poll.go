package consume

import (
	"context"
	"slices"
	"time"

	"github.com/goconsumer/consumer/internal/pgsql"
	"github.com/goconsumer/consumer/transport/postgres/internal/broker"
	"github.com/goconsumer/consumer/transport/postgres/internal/jobtable"
	"github.com/goconsumer/consumer/transport/postgres/internal/lease"
	"github.com/goconsumer/consumer/transport/postgres/internal/review"
	"github.com/goconsumer/consumer/transport/postgres/internal/scan"
)

// pollStatement returns the time that the transaction has taken so far, the seconds until the next job of those of the
// queues $4 that have one within $5 microseconds, the paused ones of the queues $3, and review.Columns.
func pollStatement(levels, condition string) string {
	return `SELECT now(), clock_timestamp(), array_agg(name), array_agg(seconds),
			ARRAY(SELECT queue FROM {schema}.consumer_paused_queues WHERE queue = ANY ($3)), ` + review.Columns + `
		FROM (SELECT name, extract(epoch FROM greatest(min(job.due_at), now()) - now())::float8 AS seconds
			FROM unnest($4::text[]) AS name, ` + levels + `, LATERAL (SELECT due_at FROM {schema}.consumer_jobs
				WHERE queue = name AND priority = level AND due_at <= now() + $5::bigint * interval '1 microsecond' AND ` + condition + `
				ORDER BY due_at LIMIT 1) job
			GROUP BY name) due`
}

var (
	// PollFromFront costs one look into the index for an empty queue.
	PollFromFront = pollStatement(`LATERAL (SELECT priority AS lowest FROM {schema}.consumer_jobs WHERE queue = name ORDER BY priority LIMIT 1) filled,
		LATERAL generate_series(lowest, 3) AS level`, `owner IS NULL`)
	// pollRecent leaves out the jobs that were due before $6.
	pollRecent = pollStatement(jobtable.EachLevel, `owner IS NULL AND due_at >= $6`)
)

// queueStates is what a poll has read.
type queueStates struct {
	paused []string
	// dueIn has the time until the next job, for the queues that have one soon.
	dueIn map[string]time.Duration
}

// poll returns the time until a source should look for a delayed job, or forever if none is due within horizon.
func (w *watcher) poll(ctx context.Context, sources []*Source, horizon time.Duration) (nextDue time.Duration, err error) {
	var idle, filled []*Source
	for _, s := range sources {
		mayNeedHelp := s.mayNeedHelp.Swap(false)
		if s.Idle.Load() {
			idle = append(idle, s)
		} else if mayNeedHelp {
			filled = append(filled, s)
		}
	}
	keyed := keyPollsOf(sources)
	plain := slices.DeleteFunc(slices.Concat(idle, filled), func(s *Source) bool { return s.Keys != nil })
	states, err := w.read(ctx, sources, plain, keyed, horizon)
	if err != nil {
		for _, s := range idle { // their claims report the error
			s.wake()
		}
		return lease.Forever, err
	}
	for _, s := range sources {
		s.health.setPaused(slices.Contains(states.paused, s.Binding.Queue))
	}
	nextDue = lease.Forever
	for _, p := range keyed {
		nextDue = min(nextDue, p.wakeIntakeIfDue())
	}
	for _, s := range idle {
		left := states.nextJob(s, keyed)
		if left <= 0 {
			s.Cursor.Rewind()
			s.wake()
			w.alertPolls.Store(quietPollsToRelax)
		} else if left != lease.Forever {
			nextDue = min(nextDue, left+s.wakeOrder.ClaimDelay(left, s.options.Poll))
		}
	}
	w.callForHelp(ctx, slices.DeleteFunc(filled, func(s *Source) bool { return states.nextJob(s, keyed) > 0 }))
	return nextDue, nil
}

// nextJob returns the time until a source can claim a job, or forever.
func (q queueStates) nextJob(s *Source, keyed []*keyPoll) time.Duration {
	if slices.Contains(q.paused, s.Binding.Queue) {
		return lease.Forever
	}
	for _, p := range keyed {
		if p.source == s {
			return durationOf(p.turnIn)
		}
	}
	left, hasJobs := q.dueIn[s.Binding.Queue]
	if !hasJobs {
		return lease.Forever
	}
	return left
}

// durationOf returns forever for nil.
func durationOf(seconds *float64) time.Duration {
	if seconds == nil {
		return lease.Forever
	}
	return time.Duration(*seconds * float64(time.Second))
}

// read makes the round trip of a poll. It looks for the jobs of plain and keyed.
func (w *watcher) read(ctx context.Context, all, plain []*Source, keyed []*keyPoll, horizon time.Duration) (states queueStates, err error) {
	isFullScan := len(plain)+len(keyed) > 0 && w.fullScan.IsDue()
	var queries []pgsql.Statement
	for _, p := range keyed {
		queries = append(queries, p.statements(horizon, isFullScan, w.scannedTo)...)
	}
	search := w.group.unreviewed.Next()
	args, searchTargets := search.Bind()
	args = append(args, queuesOf(all), queuesOf(plain), horizon.Microseconds())
	sql := PollFromFront
	if !isFullScan {
		sql = pollRecent
		args = append(args, w.scannedTo)
	}
	var clock scan.ServerTime
	var queues []string
	var seconds []float64
	targets := append([]any{&clock.Began, &clock.Ended, &queues, &seconds, &states.paused}, searchTargets...)
	err = broker.Read(ctx, w.db.Work, append(queries, pgsql.Exec(sql, args...).Into(targets...))...)
	search.Finish(err)
	if err != nil {
		return states, err
	}
	if isFullScan {
		w.fullScan.Record(clock.Took())
		w.scannedTo = clock.Began.Add(-scan.CommitLag)
	} else {
		w.budget.Record(clock.Took())
	}
	states.dueIn = make(map[string]time.Duration, len(queues))
	for i, queue := range queues {
		states.dueIn[queue] = durationOf(&seconds[i])
	}
	return states, nil
}
