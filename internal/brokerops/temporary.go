package brokerops

import (
	"context"

	"github.com/goconsumer/consumer/core"
)

// TemporaryQueuer is implemented by drivers that support the bench command.
type TemporaryQueuer interface {
	// TemporaryQueue returns a copy of b for a new queue with the given name. The copy
	// shares no broker object with b, even if b's options name keys, exchanges or a
	// group. remove deletes the objects of the new queue once it is no longer in use.
	TemporaryQueue(b core.Binding, name string) (temporary core.Binding, remove func(context.Context) error, err error)
}
