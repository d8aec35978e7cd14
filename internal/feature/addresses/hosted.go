package addresses

import (
	"context"

	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/shared/address"
	"github.com/goconsumer/consumer/internal/state"
)

// WasDefaultGroup reports whether hosts have used an address for a process that has the name of its group.
func (b *Book) WasDefaultGroup(ctx context.Context, a address.Address) bool {
	stored, _ := b.read(ctx, a.Group) // Without the store, the process is unknown.
	return hasHosted(stored, a)
}

// WasHosted reports whether hosts have run a process at its present address.
func (b *Book) WasHosted(ctx context.Context, p *config.Process) bool {
	stored, _ := b.read(ctx, p.Name) // Without the store, that is unknown.
	return hasHosted(stored, b.Queues.Address(p))
}

func hasHosted(stored []state.Report[entry], a address.Address) bool {
	return anyHosted(stored, func(e entry) bool { return e.Address.SameQueue(a) })
}
