package review

import (
	"context"
	"errors"
	"fmt"
	"sync"

	"github.com/goconsumer/consumer/internal/brokerops"
	"github.com/goconsumer/consumer/internal/pgsql"
	"github.com/goconsumer/consumer/internal/pgsql/pgrecord"
	"github.com/goconsumer/consumer/transport/postgres/internal/broker"
	"github.com/goconsumer/consumer/transport/postgres/internal/lease"
)

// maxRequests are carried out at once, so that a batch ends well within its lease.
const maxRequests = 16

// selectRequests reads no further body once the batch has its bytes.
const selectRequests = `SELECT queue, kind, id, body FROM (
		SELECT *, sum(octet_length(body)) OVER (ROWS UNBOUNDED PRECEDING) - octet_length(body) AS bytes_before
		FROM (SELECT * FROM {schema}.consumer_job_requests WHERE true%s ORDER BY %s LIMIT $1) oldest) sized
	WHERE bytes_before < $2`

const deleteRequest = `DELETE FROM {schema}.consumer_job_requests WHERE queue = $1 AND kind = $2 AND id = $3`

type requestRow struct {
	queue, kind string
	id          int64
	body        []byte
}

// CarryOut implements brokerops.Inserter.
func CarryOut(ctx context.Context, db *broker.Database, filter brokerops.RequestFilter, apply func(brokerops.Request) error) (n int, err error) {
	var rows []requestRow
	err = broker.Read(ctx, db.Work, readRequests(&rows, filter))
	if err != nil || len(rows) == 0 {
		return 0, db.Wrap("read the requests of transactions", err)
	}
	if filter.InTurns {
		exclusive := lease.NewTask(db, "requests "+filter.Queue, filter.Queue, "review")
		taken, err := exclusive.Take(ctx, reviewLease)
		if err != nil || !taken {
			return 0, db.Wrap("read the requests of transactions", err)
		}
		defer exclusive.Release(ctx)
		filter.InTurns = false
		return CarryOut(ctx, db, filter, apply) // The previous host may have carried out those that were read.
	}
	errs := make([]error, len(rows))
	var calls sync.WaitGroup
	for i, row := range rows {
		calls.Go(func() { errs[i] = apply(brokerops.Request{Kind: brokerops.RequestKind(row.kind), Body: row.body}) })
	}
	calls.Wait()
	var deletions []pgsql.Statement
	for i, row := range rows {
		if errs[i] == nil {
			deletions = append(deletions, pgsql.Exec(deleteRequest, row.queue, row.kind, row.id))
		}
	}
	err = db.Wrap("delete the requests of transactions", broker.Run(ctx, db.Work, deletions...))
	return len(deletions), errors.Join(append(errs, err)...)
}

func readRequests(rows *[]requestRow, filter brokerops.RequestFilter) pgsql.Statement {
	conditions, args := "", []any{maxRequests, broker.MaxBatchBytes}
	require := func(column, value string) {
		if value != "" {
			args = append(args, value)
			conditions += fmt.Sprintf(" AND %s = $%d", column, len(args))
		}
	}
	require("queue", filter.Queue)
	require("kind", string(filter.Kind))
	require("subject", pgrecord.Name(filter.Subject))
	order := "queue, kind, id"
	if filter.Subject != "" { // The order of the primary key could make the planner read all of it.
		order = "id"
	}
	return pgsql.Exec(fmt.Sprintf(selectRequests, conditions, order), args...).Collect(rows, func(r *requestRow) []any {
		return []any{&r.queue, &r.kind, &r.id, &r.body}
	})
}
