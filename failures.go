package consumer

import (
	"context"

	"github.com/goconsumer/consumer/internal/ops/causes"
	"github.com/goconsumer/consumer/internal/wiring"
)

type (
	// FailureQuery selects the failures to group. The zero value selects all.
	//
	// Its fields are:
	//
	//	Processes []string      // default: the enabled ones, and others that a host runs
	//	Type      string        // job type; * stands for any run of characters
	//	Since     time.Time     // Since leaves out the failures before this time, and Until those from that time on.
	//	Until     time.Time     // Since leaves out the failures before this time, and Until those from that time on.
	//	Text      string        // Text and Where mean the same as in tracking.Query.
	//	Where     string        // Text and Where mean the same as in tracking.Query.
	//	Limit     int           // groups to return, the largest first; default 100
	//	MaxScan   int           // dead letters to read per process, and as many failing jobs; default 100,000
	//	Timeout   time.Duration // Timeout limits the reading. The failures that have been read by then are returned. The default is 30 s.
	FailureQuery = causes.FailureQuery
	// FailureReport holds the Groups, largest first. If it is Partial, its Processes say why.
	//
	// Its fields are:
	//
	//	Groups      []FailureGroup // The largest first.
	//	TotalGroups int            // The number of groups before the limit was applied.
	//	Processes   []ProcessFailures
	//	Tracking    bool // Failing jobs are counted only with tracking.
	//	Partial     bool // Some failures are in no group. The processes' warnings say why.
	FailureReport = causes.FailureReport
	// FailureGroup counts the Failing and Dead jobs that have one Process, Type and Cause. Its ID is
	// the value for the Cause of a dead-letter filter.
	//
	// Its fields are:
	//
	//	ID           string // The value for the cause filter. It depends only on type and cause, so two processes can have the same.
	//	Process      string
	//	Type         string    // Empty for messages that are not jobs, which cannot be replayed.
	//	Cause        string    // The error, with <*> in place of numbers, ids and other values.
	//	Failing      int       // Jobs whose last run has failed, and that wait for a retry or a circuit breaker.
	//	Due          int       // The failing jobs whose retry is due, including the held ones. Their state is inactive.
	//	Held         int       // The failing jobs that wait for a circuit breaker. Their state is inactive.
	//	Dead         int       // Dead letters. As the limit of a replay or purge, it excludes those that arrive later.
	//	FirstAt      time.Time // Absent if no failure has a time.
	//	LastAt       time.Time
	//	ExampleID    string // The id of the latest dead letter, or of the latest failing job if dead is 0.
	//	ExampleError string // The error of that job.
	FailureGroup = causes.FailureGroup
	// ProcessFailures holds the totals of one process, and Warnings if they are too low.
	//
	// Its fields are:
	//
	//	Process  string
	//	Failing  int
	//	Dead     int
	//	Warnings []string // Why counts are too low: a limit was reached, or a broker or store failed.
	//	Err      error    // the first error of a broker or store
	ProcessFailures = causes.ProcessFailures
)

// Failures groups dead letters, and with tracking the jobs that wait for a retry, by process,
// type and cause. It reads them on every call. A broker that is down makes the report partial
// and is not an error. Without a config file, name the queues in query.Processes.
func (c *Client) Failures(ctx context.Context, query FailureQuery) (FailureReport, error) {
	return onService(c, func(service *wiring.Service) (FailureReport, error) {
		return causes.Failures(ctx, service, query, nil)
	})
}
