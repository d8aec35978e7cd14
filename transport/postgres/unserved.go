package postgres

import (
	"context"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/brokerops"
	"github.com/goconsumer/consumer/internal/pgsql"
	"github.com/goconsumer/consumer/transport/postgres/internal/jobtable"
)

// selectUnservedQueues steps through the index from queue to queue. It returns those outside $1 that
// have a due job and no worker.
const selectUnservedQueues = `WITH RECURSIVE known (name) AS (
		(SELECT queue FROM {schema}.consumer_jobs WHERE queue >= '' ORDER BY queue LIMIT 1)
		UNION ALL
		SELECT (SELECT queue FROM {schema}.consumer_jobs WHERE queue > name ORDER BY queue LIMIT 1) FROM known WHERE name IS NOT NULL)
	SELECT name FROM known WHERE name <> ALL ($1::text[])
		AND name NOT IN (SELECT queue FROM {schema}.consumer_leases WHERE id > 0 AND NOT closed AND expires_at > now())
		AND EXISTS (SELECT FROM ` + jobtable.EachLevel + `, LATERAL (
			SELECT FROM {schema}.consumer_jobs WHERE queue = name AND priority = level AND due_at <= now() LIMIT 1) job)
	LIMIT $2`

// exactUnservedCounts is lower than exactCounts, because one call counts several queues.
const exactUnservedCounts = 10_000

var _ brokerops.QueueFinder = (*Driver)(nil)

// UnservedQueues implements brokerops.QueueFinder. One call looks at the whole schema.
func (d *Driver) UnservedQueues(ctx context.Context, known []core.Binding) (found []brokerops.UnservedQueue, searching bool, err error) {
	const op = "look for queues without a worker"
	own := []string{}
	for _, b := range known {
		own = append(own, b.Queue)
	}
	var queues []string
	err = d.readCounts(ctx, pgsql.Column(&queues, selectUnservedQueues, own, brokerops.MaxUnservedQueues))
	if err != nil {
		return nil, false, dbOf(d).WrapSetup(op, err)
	}
	for _, queue := range queues {
		stats, err := d.count(ctx, queue, exactUnservedCounts)
		if err != nil {
			return nil, false, dbOf(d).WrapSetup(op, err)
		}
		// Without a worker, the jobs in flight are those of one that has crashed.
		jobs := *stats.Ready + *stats.InFlight
		if jobs > 0 {
			found = append(found, brokerops.UnservedQueue{Queue: queue, Jobs: jobs, OldestSeconds: stats.OldestSeconds})
		}
	}
	return found, false, nil
}
