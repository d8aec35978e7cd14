package postgres

import (
	"context"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/transport/postgres/internal/consume"
)

// OpenSource takes a lease on b's queue. It returns a *core.SetupError if the login fails, or if a
// migration or a permission is missing.
func (d *Driver) OpenSource(ctx context.Context, b core.Binding, n core.Notices) (core.Source, error) {
	options, err := d.resolve(b)
	if err != nil {
		return nil, err
	}
	return groupOf(d).Open(ctx, b, consume.Timing{Lease: options.Lease, Poll: options.Poll}, n)
}
