package pgxdb

import (
	"context"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgtype"

	"github.com/goconsumer/consumer/internal/pgsql"
)

// sendUnprepared takes one round trip even for new statements. pgx offers that only for all batches of a connection.
func (c *conn) sendUnprepared(ctx context.Context, statements []pgsql.Statement) error {
	var batch pgconn.Batch
	var params pgx.ExtendedQueryBuilder
	for _, statement := range statements {
		err := params.Build(c.pooled.Conn().TypeMap(), nil, statement.Args)
		if err != nil {
			return err
		}
		// A result in text would depend on settings such as DateStyle.
		batch.ExecParams(c.db.textOf(statement), params.ParamValues, nil, params.ParamFormats, []int16{pgx.BinaryFormatCode})
	}
	var results []*pgconn.Result
	err := c.call(ctx, func(r *request) func() error {
		replies := c.pooled.Conn().PgConn().ExecBatch(r.ctx, &batch)
		return func() (err error) {
			results, err = replies.ReadAll()
			return err
		}
	})
	c.readOnly = c.readOnly || pgsql.Code(err) == pgsql.CodeReadOnly
	for i := 0; err == nil && i < len(statements); i++ {
		err = deliverResult(statements[i], results[i])
	}
	return err
}

func deliverResult(statement pgsql.Statement, result *pgconn.Result) error {
	if statement.Affected != nil {
		*statement.Affected = result.CommandTag.RowsAffected()
	}
	if statement.Each == nil {
		return nil
	}
	// The connection's map is not safe for the goroutine that scans a row later.
	types := pgtype.NewMap()
	for _, values := range result.Rows {
		err := statement.Each(copiedRow{types: types, fields: result.FieldDescriptions, values: values})
		if err != nil {
			return err
		}
	}
	return nil
}

type copiedRow struct {
	types  *pgtype.Map
	fields []pgconn.FieldDescription
	values [][]byte
}

func (r copiedRow) Scan(dest ...any) error { return pgx.ScanRow(r.types, r.fields, r.values, dest...) }
