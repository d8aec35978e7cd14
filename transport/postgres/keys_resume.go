package postgres

import (
	"context"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/brokerops"
	"github.com/goconsumer/consumer/internal/pgsql"
	"github.com/goconsumer/consumer/internal/shared/keyqueue"
	"github.com/goconsumer/consumer/transport/postgres/internal/broker"
	"github.com/goconsumer/consumer/transport/postgres/internal/keytable"
)

var _ brokerops.KeyResumer = (*Driver)(nil)

// ResumeKey implements brokerops.KeyResumer.
func (d *Driver) ResumeKey(ctx context.Context, b core.Binding, key, jobID string) (isFirst bool, err error) {
	_, err = d.resolve(b)
	if err != nil {
		return false, err
	}
	var first []byte
	id := keytable.IDOf(b.Queue, 0, key)
	err = broker.Run(ctx, dbOf(d).Shared, pgsql.Exec(keytable.ResumeKey, keytable.LowestID(id), keytable.HighestID(id), pgsql.Text(jobID)).Into(&first), dbOf(d).Notification(b.Queue))
	groupOf(d).Announce(b.Queue)
	return first != nil && keyqueue.JobID(first) == jobID, dbOf(d).WrapSetup("resume a key of "+b.Queue, err)
}
