package redis

import (
	"cmp"
	"context"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/brokerops"
	"github.com/goconsumer/consumer/transport"
)

var _ brokerops.Searcher = (*Driver)(nil)

// Search implements brokerops.Searcher as an erasure that matches nothing.
func (d *Driver) Search(ctx context.Context, b core.Binding, visit func(transport.StoredJob) error) error {
	ctx, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	_, err := d.Erase(ctx, b, brokerops.Erasure{Matches: func(job transport.StoredJob) bool {
		if ctx.Err() != nil {
			return false
		}
		refusal := visit(job)
		if refusal != nil {
			stop(refusal)
		}
		return false
	}})
	return cmp.Or(context.Cause(ctx), err)
}
