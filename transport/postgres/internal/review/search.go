package review

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/goconsumer/consumer/internal/base/notify"
	"github.com/goconsumer/consumer/internal/brokerops"
	"github.com/goconsumer/consumer/internal/pgsql"
	"github.com/goconsumer/consumer/transport/postgres/internal/broker"
	"github.com/goconsumer/consumer/transport/postgres/internal/scan"
)

const (
	// A search stays valid a little longer than the watcher pauses, so that the watcher's searches suffice.
	shortestValidity, longestValidity = 200 * time.Millisecond, time.Second
	validityMargin                    = 50 * time.Millisecond
	// searchInterest is how long the watcher goes on searching after the latest call of Unreviewed.
	searchInterest = 5 * time.Second
)

// Columns search the queues $1 for held jobs and requests, and the queues $2 for other jobs. They are part of a select list, whose
// elements the server evaluates in their order, so the times between them tell what each search has cost.
const Columns = `clock_timestamp(), ARRAY(SELECT name FROM (SELECT unnest($1::text[]) AS name, true AS is_held) ` + withJob + `
		UNION ALL ` + withRequest + `), clock_timestamp(),
	clock_timestamp(), ARRAY(SELECT name FROM (SELECT unnest($2::text[]) AS name, false AS is_held) ` + withJob + `), clock_timestamp()`

const withJob = `selection, LATERAL (SELECT ` + unreviewedRows + ` LIMIT 1) job`

const withRequest = `SELECT name FROM unnest($1::text[]) name,
	LATERAL (SELECT FROM {schema}.consumer_job_requests WHERE queue = name ORDER BY queue, kind, id LIMIT 1) request`

// Find returns the positions of the selections that have unreviewed jobs.
func (s *Search) Find(ctx context.Context, db *broker.Database, selections []brokerops.Selection) (positions []int, err error) {
	if s.want(selections) {
		search := s.Next()
		args, targets := search.Bind()
		err = broker.Read(ctx, db.Work, pgsql.Exec("SELECT "+Columns, args...).Into(targets...))
		search.Finish(err)
	}
	if err != nil {
		return nil, db.Wrap("look for inserted jobs", err)
	}
	return s.take(selections), nil
}

// Search remembers which queues have jobs to review. It is safe for concurrent use.
type Search struct {
	mu       sync.Mutex
	wantedAt time.Time
	// pause is the watcher's longest time between two searches.
	pause time.Duration
	// The held jobs are searched apart, so that the dead rows of the others do not delay them.
	held, others searchedJobs
	// hasFound has the capacity 1. Use foundSignal.
	hasFound chan struct{}
}

// searchedJobs is the state of the search for one kind of jobs.
type searchedJobs struct {
	queues []string
	found  []string
	// searchedAt is zero if the next search must not wait.
	searchedAt time.Time
	pacer      scan.Pacer
}

func (s *Search) kind(held bool) *searchedJobs {
	if held {
		return &s.held
	}
	return &s.others
}

func (j *searchedJobs) isDue() bool {
	return len(j.queues) > 0 && len(j.found) == 0 && (j.searchedAt.IsZero() || j.pacer.IsDue())
}

// ExpectSearchWithin records the longest pause between the polls that carry the search.
func (s *Search) ExpectSearchWithin(pause time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.pause = pause
}

// validity and foundSignal need mu.
func (s *Search) validity() time.Duration {
	return min(max(s.pause, shortestValidity), longestValidity) + validityMargin
}

func (s *Search) foundSignal() chan struct{} {
	if s.hasFound == nil {
		s.hasFound = make(chan struct{}, 1)
	}
	return s.hasFound
}

// Await returns when a poll has found jobs. Otherwise it returns once Find would search again, but not before pause.
func (s *Search) Await(ctx context.Context, pause time.Duration) {
	s.mu.Lock()
	valid := s.validity() + validityMargin
	left := valid
	for _, jobs := range []*searchedJobs{&s.held, &s.others} {
		if len(jobs.queues) > 0 {
			left = min(left, valid-time.Since(jobs.searchedAt))
		}
	}
	hasFound := s.foundSignal()
	s.mu.Unlock()
	select {
	case <-hasFound:
	case <-time.After(max(left, pause)):
	case <-ctx.Done():
	}
}

// want sets the selections to search for, and reports whether the latest results are too old.
func (s *Search) want(selections []brokerops.Selection) (outdated bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.wantedAt = time.Now()
	for _, held := range []bool{true, false} {
		var queues []string
		for _, selection := range selections {
			if selection.Held == held {
				queues = append(queues, selection.Binding.Queue)
			}
		}
		jobs := s.kind(held)
		if !slices.Equal(queues, jobs.queues) {
			*jobs = searchedJobs{queues: queues}
		}
		outdated = outdated || (jobs.isDue() && time.Since(jobs.searchedAt) > s.validity())
	}
	return outdated
}

// take returns the positions of the selections that have jobs. The caller reviews those, so the next
// call needs a new search.
func (s *Search) take(selections []brokerops.Selection) (positions []int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for i, selection := range selections {
		if slices.Contains(s.kind(selection.Held).found, selection.Binding.Queue) {
			positions = append(positions, i)
		}
	}
	for _, jobs := range []*searchedJobs{&s.held, &s.others} {
		if len(jobs.found) > 0 {
			jobs.found = nil
			jobs.searchedAt = time.Time{}
		}
	}
	select {
	case <-s.foundSignal():
	default:
	}
	return positions
}

// searchRound is one transaction's part in a Search.
type searchRound struct {
	search *Search
	parts  []searchPart
}

type searchPart struct {
	held          bool
	queues, found []string
	clock         scan.ServerTime
}

// Next returns the searches that are due.
func (s *Search) Next() searchRound {
	s.mu.Lock()
	defer s.mu.Unlock()
	round := searchRound{search: s}
	for _, held := range []bool{true, false} {
		if s.kind(held).isDue() && time.Since(s.wantedAt) < searchInterest {
			round.parts = append(round.parts, searchPart{held: held, queues: s.kind(held).queues})
		}
	}
	return round
}

// Bind returns the arguments of Columns, and the targets for their values.
func (r searchRound) Bind() (args, targets []any) {
	for _, held := range []bool{true, false} {
		part := &searchPart{}
		i := slices.IndexFunc(r.parts, func(p searchPart) bool { return p.held == held })
		if i >= 0 {
			part = &r.parts[i]
		}
		args = append(args, part.queues)
		targets = append(targets, &part.clock.Began, &part.found, &part.clock.Ended)
	}
	return args, targets
}

// Finish takes the error of the transaction.
func (r searchRound) Finish(err error) {
	if err != nil {
		return
	}
	r.search.mu.Lock()
	defer r.search.mu.Unlock()
	for _, part := range r.parts {
		jobs := r.search.kind(part.held)
		if slices.Equal(jobs.queues, part.queues) {
			jobs.found = part.found
			jobs.searchedAt = time.Now()
			jobs.pacer.Record(part.clock.Took())
		}
		if len(jobs.found) > 0 {
			notify.Wake(r.search.foundSignal())
		}
	}
}
