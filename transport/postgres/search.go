package postgres

import (
	"context"
	"errors"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/brokerops"
	"github.com/goconsumer/consumer/internal/pgsql"
	"github.com/goconsumer/consumer/transport"
	"github.com/goconsumer/consumer/transport/postgres/internal/broker"
	"github.com/goconsumer/consumer/transport/postgres/internal/jobtable"
)

const (
	// maxSearched bounds the ids that a search keeps in memory.
	maxSearched = 100_000
	searchPage  = 500

	// selectQueueIDs reads one snapshot, through the queue's own index. A row keeps its id until its job ends.
	selectQueueIDs = `SELECT id, size FROM ` + jobtable.EachLevel + `, LATERAL (
		SELECT id, octet_length(body) AS size FROM {schema}.consumer_jobs WHERE queue = $1 AND priority = level ORDER BY due_at, id LIMIT $2) job`

	selectByID = `SELECT ` + jobtable.RowColumns + ` FROM {schema}.consumer_jobs WHERE id = ANY ($1)`
)

var _ brokerops.Searcher = (*Driver)(nil)

// Search implements brokerops.Searcher for queues of fewer than 100,000 jobs. It reads no row of another queue.
func (d *Driver) Search(ctx context.Context, b core.Binding, visit func(transport.StoredJob) error) error {
	pages, err := d.searchPages(ctx, b.Queue)
	if err != nil {
		return dbOf(d).WrapSetup("search "+b.Queue, err)
	}
	for _, ids := range pages {
		var rows []jobtable.Row
		err = broker.Run(ctx, dbOf(d).Work, jobtable.ReadRows(&rows, selectByID, ids))
		if err != nil {
			return dbOf(d).WrapSetup("search "+b.Queue, err)
		}
		for _, r := range rows {
			job := r.Stored(&b)
			job.Due = r.DueTime()
			err = visit(job)
			if err != nil {
				return err
			}
		}
	}
	return nil
}

// searchPages divides the ids of a queue into pages of a bounded number of rows and bytes.
func (d *Driver) searchPages(ctx context.Context, queue string) (pages [][]int64, _ error) {
	var page []int64
	var pageBytes, total int64
	err := broker.RunUnlessLocked(ctx, dbOf(d).Work, limitCountWait, broker.Query(func(result pgsql.Row) error {
		var id, size int64
		err := result.Scan(&id, &size)
		page = append(page, id)
		pageBytes += size
		total++
		if len(page) == searchPage || pageBytes >= broker.MaxBatchBytes {
			pages = append(pages, page)
			page = nil
			pageBytes = 0
		}
		return err
	}, selectQueueIDs, queue, maxSearched))
	if total >= maxSearched {
		return nil, errors.New("the queue is too long")
	}
	if len(page) > 0 {
		pages = append(pages, page)
	}
	return pages, err
}
