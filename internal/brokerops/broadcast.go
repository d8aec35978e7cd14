package brokerops

import "github.com/goconsumer/consumer/core"

// Broadcaster is implemented by drivers whose broker can give one message to several queues or groups. Each of
// those is a subscriber, with its own record of the job. Their ports should implement deadops.Reviver.
type Broadcaster interface {
	// ShareSource reports whether the settings of two bindings let one message reach both. It does not connect.
	ShareSource(a, b core.Binding) bool
	// HasSharedEntry reports whether the settings of a binding show that others may read the exchange or topic which is
	// named as the destination of its jobs. It does not connect.
	HasSharedEntry(b core.Binding) bool
}
