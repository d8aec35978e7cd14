package postgres

import (
	"context"
	"fmt"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/writeerr"
	"github.com/goconsumer/consumer/internal/brokerops"
	"github.com/goconsumer/consumer/internal/pgsql"
	"github.com/goconsumer/consumer/transport/postgres/internal/broker"
)

var _ brokerops.CapacityChecker = (*Driver)(nil)

const selectWritable = `SELECT pg_is_in_recovery(), current_setting('default_transaction_read_only')::bool, ` + pgsql.LacksStandby

// Full implements brokerops.CapacityChecker. Only a write shows a full disk, but hosting providers
// make a database read-only shortly before.
func (d *Driver) Full(ctx context.Context, _ []core.Binding) (cause string, err error) {
	var standby, readOnly, lacksStandby bool
	err = broker.Read(ctx, dbOf(d).Work, pgsql.Exec(selectWritable).Into(&standby, &readOnly, &lacksStandby))
	switch {
	case err != nil:
		return "", dbOf(d).Wrap("check for space", err)
	case standby:
		return "", writeerr.Mark(writeerr.ReadOnly, fmt.Errorf("postgres at %s is a standby; connect to the primary", dbOf(d).Address))
	case lacksStandby:
		return "", pgsql.ErrNoStandby
	case readOnly:
		return "default_transaction_read_only is on, which a provider may set when the disk is full", nil
	}
	return "", nil
}
