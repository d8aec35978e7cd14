package causes

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/goconsumer/consumer/deadletter"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/deadops"
	"github.com/goconsumer/consumer/internal/engineapi/jobrun"
	"github.com/goconsumer/consumer/internal/feature/tracking/track"
	"github.com/goconsumer/consumer/internal/ops/manage"
	"github.com/goconsumer/consumer/internal/shared/supervision"
	"github.com/goconsumer/consumer/tracking"
)

const (
	// scanGrace is how long after the timeout a call to a broker is cancelled. A scan that is
	// making progress ends by itself before that, and returns RabbitMQ's messages in order.
	scanGrace        = 3 * time.Second
	failingPageBytes = 4 << 20
)

// failureScan reads the failures of several processes. Each server is read by one goroutine,
// one process at a time, so that a server that is down delays no other.
type failureScan struct {
	deps    *Deps
	query   FailureQuery
	limiter ScanLimiter
	tallies []*failureTally
	jobs    *manage.Jobs // nil without tracking
}

// scanBudget ends the scan of one source of one process.
type scanBudget struct {
	until time.Time
	left  int
	read  int
	spent bool // the budget has run out, and a record was left unread
	// unchecked counts the jobs that could not be compared with FailureQuery.Where.
	unchecked int
}

// take reports whether one more record may be read.
func (b *scanBudget) take() bool {
	b.spent = b.left == 0
	if !b.spent {
		b.left--
		b.read++
	}
	return !b.spent
}

// nextPage is called when a page has arrived. The first one is always read, since it is paid for.
func (b *scanBudget) nextPage() {
	if b.read > 0 && time.Now().After(b.until) {
		b.left = 0
	}
}

type failureReader func(context.Context, *failureTally, *scanBudget) error

func (s *failureScan) run(ctx context.Context) {
	deadline := time.Now().Add(s.query.Timeout)
	ctx, cancel := context.WithDeadline(ctx, deadline.Add(scanGrace))
	defer cancel()
	var servers sync.WaitGroup
	byServer := map[string][]*failureTally{}
	for _, tally := range s.tallies {
		server := deadServer(tally.process)
		byServer[server] = append(byServer[server], tally)
	}
	for _, tallies := range byServer {
		servers.Go(func() { s.readEach(ctx, deadline, tallies, "dead letters", s.readDead) })
	}
	s.jobs, _ = manage.JobsOf(s.deps.Manage)
	if s.jobs != nil { // the only error is that tracking is off
		servers.Go(func() { s.readEach(ctx, deadline, s.tallies, "failing jobs", s.readFailing) })
	}
	servers.Wait()
}

// deadServer names the server that keeps the dead letters of a process.
func deadServer(process *config.Process) string {
	dead := process.DeadLetter
	switch {
	case dead.Driver == config.DeadSQL:
		return "database " + process.DeadDatabase.Name
	case dead.Driver == supervision.DeadRedisList && dead.Transport != "":
		return "transport " + dead.Transport
	}
	return "transport " + process.Transport
}

// readEach reads one source of each process. A process may use half of the remaining time, or
// all of it if it is the last, so that a long queue leaves time for the others.
func (s *failureScan) readEach(ctx context.Context, deadline time.Time, tallies []*failureTally, source string, read failureReader) {
	for i, tally := range tallies {
		budget := &scanBudget{until: deadline, left: s.query.MaxScan}
		if i < len(tallies)-1 {
			budget.until = deadline.Add(-time.Until(deadline) / 2)
		}
		err := ctx.Err()
		if err == nil {
			err = read(ctx, tally, budget)
		}
		switch {
		case err != nil:
			tally.fail(source, err)
		case budget.spent && budget.read == s.query.MaxScan:
			tally.warnf("only %d %s were read, which is the limit of one scan", budget.read, source)
		case budget.spent:
			tally.warnf("only %d %s were read before the time was up", budget.read, source)
		}
	}
}

// readDead reads the oldest dead letters. Those that the query excludes count against the
// budget too, because the broker has to deliver them.
func (s *failureScan) readDead(ctx context.Context, tally *failureTally, budget *scanBudget) error {
	letters, err := manage.OpenDeadLetters(ctx, s.deps.Manage, tally.process.Name)
	if errors.Is(err, errors.ErrUnsupported) {
		// The process keeps no dead letters.
		return nil
	} else if err != nil {
		return err
	}
	if s.limiter != nil {
		release, err := s.limiter(ctx)
		if err != nil {
			return err
		}
		defer release()
	}
	filter := letters.Own(deadletter.Filter{
		Type: s.query.Type, Since: s.query.Since, Until: s.query.Until, Text: s.query.Text, Fields: s.query.Where,
	})
	visit := func(page deadletter.Page) error {
		budget.nextPage()
		for _, e := range page.Entries() {
			if !budget.take() {
				return deadletter.ErrEnough
			}
			if filter.Match(e) {
				tally.add(deadFailure(e))
			}
		}
		return nil
	}
	if searcher, ok := letters.Store.(deadops.Searcher); ok {
		return searcher.Search(ctx, filter, visit)
	}
	return letters.Store.Visit(ctx, visit)
}

func deadFailure(e *deadletter.Entry) failure {
	f := failure{id: e.ID, err: e.Record.Error, at: e.Record.At, dead: true}
	if e.Record.Job != nil {
		f.jobType = e.Record.Job.Type
	}
	return f
}

// readFailing reads the newest jobs that wait for a retry, and then those whose retry is due.
func (s *failureScan) readFailing(ctx context.Context, tally *failureTally, budget *scanBudget) error {
	retrying := map[int64]bool{} // A retry that becomes due between the two reads is counted once.
	err := s.readJobs(ctx, tracking.Query{Process: tally.process.Name, State: tracking.StateFailed}, budget, func(job tracking.Job) bool {
		retrying[job.Seq] = true
		if !wasReleased(job) && s.isInPeriod(job) {
			tally.add(failure{id: job.ID, jobType: job.Type, err: job.Error, at: job.FailedAt})
		}
		return true
	})
	if budget.unchecked > 0 {
		tally.warnf("%d retrying jobs could not be compared with the conditions, because their payload or meta is not stored", budget.unchecked)
	}
	if err != nil || budget.spent {
		return err
	}
	// A retry that is due has its record among the ready ones. The oldest have run first, so a long row of jobs that
	// have never run ends the search, unless a breaker may have let later ones pass.
	const maxUnstarted = 5000
	isHeld := s.mayHoldFailures(ctx, tally.process)
	unstarted := 0
	ready := tracking.Query{Process: tally.process.Name, State: tracking.StateInactive, Ascending: true}
	return s.readJobs(ctx, ready, budget, func(job tracking.Job) bool {
		unstarted++
		lastRunFailed := !job.FailedAt.IsZero() && !job.FailedAt.Before(job.StartedAt) && job.Error != ""
		if lastRunFailed {
			unstarted = 0
		}
		if lastRunFailed && !wasReleased(job) && !retrying[job.Seq] && s.isInPeriod(job) {
			tally.add(failure{id: job.ID, jobType: job.Type, err: job.Error, at: job.FailedAt, due: true, held: isHeld})
		}
		return isHeld || unstarted < maxUnstarted
	})
}

// wasReleased reports whether a job's last run has stepped back without a failure. Its record is that of a retry.
func wasReleased(job tracking.Job) bool { return job.Error == jobrun.ReasonReleased }

func (s *failureScan) isInPeriod(job tracking.Job) bool {
	isBeforeEnd := s.query.Until.IsZero() || job.FailedAt.Before(s.query.Until)
	return isBeforeEnd && !job.FailedAt.Before(s.query.Since)
}

// mayHoldFailures reports whether a process has a breaker that is not known to be closed.
func (s *failureScan) mayHoldFailures(ctx context.Context, process *config.Process) bool {
	if !process.CircuitBreaker.Enabled() {
		return false
	}
	listed, err := s.deps.Breakers.List(ctx, process.Name)
	return err != nil || len(listed) > 0
}

// readJobs visits the jobs of a query whose type and content pass the filters of the scan, until visit returns false.
func (s *failureScan) readJobs(ctx context.Context, query tracking.Query, budget *scanBudget, visit func(tracking.Job) bool) error {
	query.TypePattern = s.query.Type
	query.Text = s.query.Text
	query.Where = s.query.Where
	query.Limit = track.MaxPageSize
	query.MaxBytes = failingPageBytes
	for {
		page, err := s.jobs.Queries.List(ctx, query)
		if err != nil {
			return err
		}
		budget.nextPage()
		budget.unchecked += page.Unchecked
		for _, job := range page.Jobs {
			if !budget.take() || !visit(job) {
				return nil
			}
		}
		query.Cursor = page.Next
		if page.Next == "" {
			return nil
		}
		if len(page.Jobs) == 0 && time.Now().After(budget.until) {
			budget.spent = true
			return nil
		}
	}
}
