package amqp

import (
	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/brokerops"
)

var _ brokerops.Broadcaster = (*Driver)(nil)

// ShareSource implements brokerops.Broadcaster. It knows only the bindings that the options name.
func (d *Driver) ShareSource(a, b core.Binding) bool {
	first, firstErr := d.optionsOf(a)
	second, secondErr := d.optionsOf(b)
	return firstErr == nil && secondErr == nil && newTopology(a, first).Overlaps(newTopology(b, second))
}

// HasSharedEntry implements brokerops.Broadcaster.
func (d *Driver) HasSharedEntry(b core.Binding) bool {
	o, _ := d.optionsOf(b) // The users of the binding report an error.
	return o.Exchange != ""
}
