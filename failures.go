package consumer

import (
	"context"
	"time"

	"github.com/goconsumer/consumer/internal/ops/causes"
	"github.com/goconsumer/consumer/internal/wiring"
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

// FailureReport holds the Groups, largest first. If it is Partial, its Processes say why.
type FailureReport struct {
	// The largest first.
	Groups []FailureGroup `json:"groups"`
	// The number of groups before the limit was applied.
	TotalGroups int               `json:"total_groups"`
	Processes   []ProcessFailures `json:"processes"`
	// Failing jobs are counted only with tracking.
	Tracking bool `json:"tracking"`
	// Some failures are in no group. The processes' warnings say why.
	Partial bool `json:"partial"`
}

func failureReportOf(in causes.FailureReport) FailureReport {
	return FailureReport{
		Groups: convertAll(in.Groups, failureGroupOf), TotalGroups: in.TotalGroups,
		Processes: convertAll(in.Processes, func(p causes.ProcessFailures) ProcessFailures { return ProcessFailures(p) }),
		Tracking:  in.Tracking, Partial: in.Partial,
	}
}

// FailureGroup counts the Failing and Dead jobs that have one Process, Type and Cause. Its ID is
// the value for the Cause of a dead-letter filter.
type FailureGroup struct {
	// The value for the cause filter. It depends only on type and cause, so two processes can have the same.
	ID      string `json:"id"`
	Process string `json:"process"`
	// Empty for messages that are not jobs, which cannot be replayed.
	Type string `json:"type"`
	// The error, with <*> in place of numbers, ids and other values.
	Cause string `json:"cause"`
	// Jobs whose last run has failed, and that wait for a retry or a circuit breaker.
	Failing int `json:"failing"`
	// The failing jobs whose retry is due, including the held ones. Their state is inactive.
	Due int `json:"due,omitempty"`
	// The failing jobs that wait for a circuit breaker. Their state is inactive.
	Held int `json:"held,omitempty"`
	// Dead letters. As the limit of a replay or purge, it excludes those that arrive later.
	Dead int `json:"dead"`
	// Zero if no failure has a time.
	FirstAt time.Time `json:"first_at,omitzero"`
	LastAt  time.Time `json:"last_at,omitzero"`

	// The id of the latest dead letter, or of the latest failing job if Dead is 0.
	ExampleID string `json:"example_id"`
	// The error of that job.
	ExampleError string `json:"example_error"`
}

func failureGroupOf(in causes.FailureGroup) FailureGroup {
	return FailureGroup{
		ID: in.ID, Process: in.Process, Type: in.Type, Cause: in.Cause, Failing: in.Failing, Due: in.Due, Held: in.Held,
		Dead: in.Dead, FirstAt: in.FirstAt, LastAt: in.LastAt, ExampleID: in.ExampleID, ExampleError: in.ExampleError,
	}
}

// ProcessFailures holds the totals of one process, and Warnings if they are too low.
type ProcessFailures struct {
	Process string `json:"process"`
	Failing int    `json:"failing"`
	Dead    int    `json:"dead"`
	// Why counts are too low: a limit was reached, or a broker or store failed.
	Warnings []string `json:"warnings,omitempty"`
	Err      error    `json:"-"` // the first error of a broker or store
}

// Failures groups dead letters, and with tracking the jobs that wait for a retry, by process,
// type and cause. It reads them on every call. A broker that is down makes the report partial
// and is not an error. Without a config file, name the queues in query.Processes.
func (c *Client) Failures(ctx context.Context, query FailureQuery) (FailureReport, error) {
	return onService(withoutTx(c), func(service *wiring.Service) (FailureReport, error) {
		report, err := causes.Failures(ctx, service.ForCauses(), causes.FailureQuery(query), nil)
		return failureReportOf(report), err
	})
}
