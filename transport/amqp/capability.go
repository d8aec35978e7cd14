package amqp

import (
	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/transport/amqp/internal/broker"
	"github.com/goconsumer/consumer/transport/amqp/internal/delay"
	"github.com/goconsumer/consumer/transport/amqp/internal/topology"
)

// CapabilitiesOf says what a binding can have, as far as no broker is needed to know
// it: on RabbitMQ 4.
func (d *Driver) CapabilitiesOf(b core.Binding) (core.Capabilities, error) {
	o, err := d.optionsOf(b)
	if err != nil {
		return core.Capabilities{}, err
	}
	return capabilities(newTopology(b, o), 4, 0), nil
}

// capabilities are those on one version of the server.
func capabilities(t topology.Topology, major, minor int) core.Capabilities {
	delays, limits := delay.Support(t)
	caps := core.Capabilities{
		Delay:      delays,
		Priority:   core.SupportNative,
		OrderQueue: core.SupportNative,
		CrashCount: core.SupportWeaker,
		// A confirm may take long: nothing else waits for it.
		SettleBatches: 16,
		Notes:         append(limits, "a job counts as found unsettled when its connection was cut, too: an upper bound"),
	}
	if t.QueueType == topology.Quorum && !since43(major, minor) {
		if caps.Priority = core.SupportNone; major >= 4 {
			caps.Priority = core.SupportWeaker
			caps.Notes = append(caps.Notes, "priorities of a quorum queue, on RabbitMQ 4.0 to 4.2, are two, high and medium, normal and low, and not strict: two of the higher for one of the lower")
		}
	}
	return caps
}

// keepsPlace says whether a message that is requeued comes again before those that
// were never delivered. On a quorum queue before RabbitMQ 4 it goes to the end, unless
// its channel is closed.
func (s *source) keepsPlace(c *broker.Conn) bool {
	major, _ := c.Version()
	return s.options.QueueType == QueueClassic || major >= 4
}

// since43 reports whether quorum queues have strict priorities and ignore nacks in the
// delivery count.
func since43(major, minor int) bool { return major > 4 || major == 4 && minor >= 3 }

// quorumNormal is the priority that a quorum queue gives a message without one. RabbitMQ
// 4.0 to 4.2 treat everything above it as high.
const quorumNormal = 4

// priorityOf returns the AMQP priority of a level.
func priorityOf(t *topology.Topology, level core.Priority) uint8 {
	if !t.Priorities {
		return 0
	}
	rank := map[core.Priority]uint8{core.PriorityCritical: 4, core.PriorityHigh: 3, core.PriorityMedium: 2, core.PriorityNormal: 1, core.PriorityLow: 0}
	if t.QueueType == topology.Classic {
		return rank[level]
	}
	return quorumNormal + rank[level] - rank[core.PriorityNormal]
}
