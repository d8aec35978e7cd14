package causes

import (
	"context"

	"github.com/goconsumer/consumer/internal/feature/breaker"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/ops"
	"github.com/goconsumer/consumer/internal/ops/manage"
)

// Deps are the parts of a program that the failures are read from.
type Deps struct {
	*host.Settings
	Breakers interface {
		List(ctx context.Context, process string) ([]breaker.Status, error)
	}
	Fleet  ops.Roster
	Manage *manage.Deps
}
