package postgres

import (
	"context"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/pgsql"
	"github.com/goconsumer/consumer/internal/shared/address"
	"github.com/goconsumer/consumer/transport/postgres/internal/broker"
)

var _ address.WorkerFinder = (*Driver)(nil)

const selectHasWorkers = `SELECT EXISTS (SELECT FROM {schema}.consumer_leases WHERE queue = $1 AND id > 0 AND NOT closed AND expires_at > now())`

// HasWorkers reports whether any program reads the queue of b. It is not for applications.
func (d *Driver) HasWorkers(ctx context.Context, b core.Binding) (found bool, _ error) {
	err := broker.Run(ctx, dbOf(d).Shared, pgsql.Exec(selectHasWorkers, b.Queue).Into(&found))
	return found, dbOf(d).WrapSetup("look for the workers of "+b.Queue, err)
}
