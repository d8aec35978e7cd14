package postgres

import (
	"context"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/deadletter"
	"github.com/goconsumer/consumer/transport/postgres/internal/deadtable"
)

var _ deadletter.Opener = (*Driver)(nil)

// OpenDeadLetters implements deadletter.Opener.
func (d *Driver) OpenDeadLetters(_ context.Context, b core.Binding) (deadletter.Store, error) {
	_, err := d.resolve(b)
	if err != nil {
		return nil, err
	}
	return deadtable.New(dbOf(d), b), nil
}
