package causes

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/ops"
)

// Defaults of a FailureQuery.
const (
	DefaultFailureGroups  = 100
	DefaultFailureScan    = 100_000
	DefaultFailureTimeout = 30 * time.Second
)

// These limits bound the memory of one report.
const (
	maxFailureGroups    = 10_000 // shared by the processes
	minGroupsPerProcess = 50
	maxGroupsPerProcess = 1000
	maxExampleBytes     = 2 << 10
)

// FailureQuery selects the failures to group. The zero value selects all.
type FailureQuery struct {
	Processes []string // default: the enabled ones, and others that a host runs
	Type      string   // job type; * stands for any run of characters
	// Since leaves out the failures before this time, and Until those from that time on.
	Since, Until time.Time
	// Text and Where mean the same as in tracking.Query.
	Text, Where string

	Limit   int // groups to return, the largest first; default 100
	MaxScan int // dead letters to read per process, and as many failing jobs; default 100,000
	// Timeout limits the reading. The failures that have been read by then are returned. The default is 30 s.
	Timeout time.Duration
}

// FailureReport holds the groups of failures and says how complete they are.
type FailureReport struct {
	Groups      []FailureGroup    `json:"groups" nullable:"false" doc:"The largest first."`
	TotalGroups int               `json:"total_groups" doc:"The number of groups before the limit was applied."`
	Processes   []ProcessFailures `json:"processes" nullable:"false"`
	Tracking    bool              `json:"tracking" doc:"Failing jobs are counted only with tracking."`
	Partial     bool              `json:"partial" doc:"Some failures are in no group. The processes' warnings say why."`
}

// FailureGroup is the failing and dead jobs of a process that have the same type and cause.
type FailureGroup struct {
	ID      string    `json:"id" doc:"The value for the cause filter. It depends only on type and cause, so two processes can have the same."`
	Process string    `json:"process"`
	Type    string    `json:"type" doc:"Empty for messages that are not jobs, which cannot be replayed."`
	Cause   string    `json:"cause" doc:"The error, with <*> in place of numbers, ids and other values."`
	Failing int       `json:"failing" doc:"Jobs whose last run has failed, and that wait for a retry or a circuit breaker."`
	Due     int       `json:"due,omitempty" doc:"The failing jobs whose retry is due, including the held ones. Their state is inactive."`
	Held    int       `json:"held,omitempty" doc:"The failing jobs that wait for a circuit breaker. Their state is inactive."`
	Dead    int       `json:"dead" doc:"Dead letters. As the limit of a replay or purge, it excludes those that arrive later."`
	FirstAt time.Time `json:"first_at,omitzero" doc:"Absent if no failure has a time."`
	LastAt  time.Time `json:"last_at,omitzero"`

	ExampleID    string `json:"example_id" doc:"The id of the latest dead letter, or of the latest failing job if dead is 0."`
	ExampleError string `json:"example_error" doc:"The error of that job."`

	exampleAt time.Time
}

// ProcessFailures sums up what was read for one process.
type ProcessFailures struct {
	Process  string   `json:"process"`
	Failing  int      `json:"failing"`
	Dead     int      `json:"dead"`
	Warnings []string `json:"warnings,omitempty" doc:"Why counts are too low: a limit was reached, or a broker or store failed."`
	Err      error    `json:"-"` // the first error of a broker or store
}

// ScanLimiter admits one scan of dead letters. It may block, and it runs concurrently.
type ScanLimiter func(ctx context.Context) (release func(), err error)

// Failures groups failing and dead jobs by process, type and cause. A broker or store that
// fails makes the report partial and is not an error. limiter may be nil.
func Failures(ctx context.Context, deps *Deps, q FailureQuery, limiter ScanLimiter) (FailureReport, error) {
	if q.Limit < 0 || q.MaxScan < 0 || q.Timeout < 0 {
		return FailureReport{}, host.Errorf(host.ErrInvalid, "the limit, scan size and timeout must not be negative")
	}
	q.Limit = cmp.Or(q.Limit, DefaultFailureGroups)
	q.MaxScan = cmp.Or(q.MaxScan, DefaultFailureScan)
	q.Timeout = cmp.Or(q.Timeout, DefaultFailureTimeout)
	names := slices.Clone(q.Processes)
	if len(names) == 0 {
		picked := ops.ProcessesInUse(ctx, deps.Config(), deps.Fleet)
		if len(picked) == 0 {
			picked = deps.Config().Processes
		}
		for _, process := range picked {
			names = append(names, process.Name)
		}
	}
	if len(names) == 0 {
		return FailureReport{}, host.Errorf(host.ErrInvalid, "no process is configured: name the queues to read")
	}
	slices.Sort(names)
	names = slices.Compact(names)
	scan := &failureScan{deps: deps, query: q, limiter: limiter}
	capacity := min(max(maxFailureGroups/len(names), minGroupsPerProcess), maxGroupsPerProcess)
	for _, name := range names {
		process, err := deps.Process(name)
		if err != nil {
			return FailureReport{}, err
		}
		scan.tallies = append(scan.tallies, &failureTally{process: process, capacity: capacity, groups: map[string]*FailureGroup{}})
	}
	scan.run(ctx)
	return scan.report(), ctx.Err()
}

func (s *failureScan) report() FailureReport {
	report := FailureReport{Groups: []FailureGroup{}, Tracking: s.jobs != nil}
	for _, tally := range s.tallies {
		for _, group := range tally.groups {
			report.Groups = append(report.Groups, *group)
		}
		if tally.ungrouped > 0 {
			tally.warnf("it has more than %d causes, so %d failures are in no group", tally.capacity, tally.ungrouped)
		}
		tally.sum.Process = tally.process.Name
		report.Processes = append(report.Processes, tally.sum)
		report.Partial = report.Partial || len(tally.sum.Warnings) > 0
	}
	slices.SortFunc(report.Groups, func(a, b FailureGroup) int {
		return cmp.Or(cmp.Compare(b.Failing+b.Dead, a.Failing+a.Dead), b.LastAt.Compare(a.LastAt), cmp.Compare(a.Process, b.Process), cmp.Compare(a.ID, b.ID))
	})
	report.TotalGroups = len(report.Groups)
	report.Groups = slices.Clone(report.Groups[:min(len(report.Groups), s.query.Limit)])
	return report
}
