package ops

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/goconsumer/consumer/internal/host"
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

// ScanLimiter admits one scan of dead letters. It may block, and it runs concurrently.
type ScanLimiter func(ctx context.Context) (release func(), err error)

// Failures groups failing and dead jobs by process, type and cause. A broker or store that
// fails makes the report partial and is not an error. limiter may be nil.
func Failures(ctx context.Context, s *host.Service, q FailureQuery, limiter ScanLimiter) (FailureReport, error) {
	if q.Limit < 0 || q.MaxScan < 0 || q.Timeout < 0 {
		return FailureReport{}, host.Errorf(host.ErrInvalid, "the limit, scan size and timeout must not be negative")
	}
	q.Limit, q.MaxScan, q.Timeout = cmp.Or(q.Limit, DefaultFailureGroups), cmp.Or(q.MaxScan, DefaultFailureScan), cmp.Or(q.Timeout, DefaultFailureTimeout)
	names := slices.Clone(q.Processes)
	if len(names) == 0 {
		for _, process := range s.Config().Processes {
			names = append(names, process.Name)
		}
	}
	if len(names) == 0 {
		return FailureReport{}, host.Errorf(host.ErrInvalid, "no process is configured: name the queues to read")
	}
	slices.Sort(names)
	names = slices.Compact(names)
	scan := &failureScan{service: s, query: q, limiter: limiter}
	capacity := min(max(maxFailureGroups/len(names), minGroupsPerProcess), maxGroupsPerProcess)
	for _, name := range names {
		process, err := s.Process(name)
		if err != nil {
			return FailureReport{}, err
		}
		scan.tallies = append(scan.tallies, &failureTally{process: process, capacity: capacity, groups: map[string]*groupTally{}})
	}
	scan.run(ctx)
	return scan.report(), ctx.Err()
}

func (s *failureScan) report() FailureReport {
	report := FailureReport{Groups: []FailureGroup{}, Tracking: s.jobs != nil}
	for _, tally := range s.tallies {
		for _, group := range tally.groups {
			report.Groups = append(report.Groups, group.FailureGroup)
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
