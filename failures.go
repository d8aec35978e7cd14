package consumer

import (
	"context"

	"github.com/goconsumer/consumer/internal/ops"
)

type (
	// FailureQuery selects failures by Processes, Type and Since. Limit bounds the number of groups
	// (default 100), MaxScan the records read per process (100,000) and Timeout the time (30 s).
	FailureQuery = ops.FailureQuery
	// FailureReport holds the Groups, largest first. If it is Partial, its Processes say why.
	FailureReport = ops.FailureReport
	// FailureGroup counts the Failing and Dead jobs that have one Process, Type and Cause. Its ID is
	// the value for the Cause of a dead-letter filter.
	FailureGroup = ops.FailureGroup
	// ProcessFailures holds the totals of one process, and Warnings if they are too low.
	ProcessFailures = ops.ProcessFailures
)

// Failures groups dead letters, and with tracking the jobs that wait for a retry, by process,
// type and cause. It reads them on every call. A broker that is down makes the report partial
// and is not an error. Without a config file, name the queues in query.Processes.
func (c *Client) Failures(ctx context.Context, query FailureQuery) (FailureReport, error) {
	service, err := c.service()
	if err != nil {
		return FailureReport{}, err
	}
	return ops.Failures(ctx, service, query, nil)
}
