package postgres

import (
	"context"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/transport"
	"github.com/goconsumer/consumer/transport/postgres/internal/doctor"
)

var _ transport.Diagnoser = (*Driver)(nil)

// Diagnose implements transport.Diagnoser.
func (d *Driver) Diagnose(ctx context.Context, b core.Binding) ([]transport.Finding, error) {
	options, err := d.resolve(b)
	if err != nil {
		return nil, err
	}
	return doctor.DiagnoseQueue(ctx, dbOf(d), d.doctorLimits, b, options.Poll)
}
