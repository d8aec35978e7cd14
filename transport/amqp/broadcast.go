package amqp

import (
	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/transport"
)

var _ transport.Broadcaster = (*Driver)(nil)

// ShareSource implements transport.Broadcaster. It knows only the bindings that the options name.
func (d *Driver) ShareSource(a, b core.Binding) bool {
	first, firstErr := d.optionsOf(a)
	second, secondErr := d.optionsOf(b)
	return firstErr == nil && secondErr == nil && newTopology(a, first).Overlaps(newTopology(b, second))
}
