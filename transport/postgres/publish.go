package postgres

import (
	"context"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/brokerops"
	"github.com/goconsumer/consumer/transport/postgres/internal/publish"
)

var _ brokerops.Inserter = (*Driver)(nil)

// Join implements brokerops.Inserter.
func (d *Driver) Join(tx brokerops.Tx) brokerops.Transaction {
	return publish.Transaction{DB: dbOf(d), Tx: tx, Check: func(b core.Binding) error {
		_, err := d.resolve(b)
		return err
	}}
}

// OpenPublisher returns a publisher for b's queue. It connects on the first Publish.
func (d *Driver) OpenPublisher(_ context.Context, b core.Binding) (core.PublishPort, error) {
	_, err := d.resolve(b)
	if err != nil {
		return nil, err
	}
	return publish.New(dbOf(d), b, groupOf(d).Announce), nil
}
