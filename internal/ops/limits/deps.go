package limits

import (
	"context"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/feature/concurrency"
	"github.com/goconsumer/consumer/internal/feature/keylimit"
	"github.com/goconsumer/consumer/internal/host"
)

// Deps are the parts of a program that know the limits and their use.
type Deps struct {
	*host.Settings
	Stores interface{ InFleet() bool }

	Concurrency interface {
		Busiest(ctx context.Context, p *config.Process, also string) ([]concurrency.KeyUsage, error)
		Recount(context.Context, *config.Process) (core.QueueStats, error)
	}
	KeyLimits interface {
		Read(ctx context.Context, process string) (keylimit.Values, error)
		Reset(ctx context.Context, process, key string) error
		Set(ctx context.Context, p *config.Process, key string, v keylimit.Value) error
	}
	Manifests interface {
		Process(ctx context.Context, name string) (*config.Process, error)
	}
	Waiting interface {
		Read(ctx context.Context, process string) (*core.Waiting, error)
	}
}
