package amqp

import (
	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/transport/amqp/internal/broker"
)

// capabilities are those of a source on a connection: the server's version counts.
func (s *source) capabilities(c *broker.Conn) core.Capabilities {
	major, _ := c.Version()
	return s.topology.capabilities(major)
}

// CapabilitiesOf says what a binding can have, as far as no broker is needed to know
// it: on RabbitMQ 4.
func (d *Driver) CapabilitiesOf(b core.Binding) (core.Capabilities, error) {
	o, err := d.optionsOf(b)
	if err != nil {
		return core.Capabilities{}, err
	}
	return newTopology(b, o).capabilities(4), nil
}

// capabilities are those on a major release of the server.
func (t topology) capabilities(major int) core.Capabilities {
	delay, limits := newPlaces(t).support()
	caps := core.Capabilities{
		Delay:      delay,
		Priority:   core.SupportNative,
		OrderQueue: core.SupportNative,
		CrashCount: core.SupportWeaker,
		// A confirm may take long: nothing else waits for it.
		SettleBatches: 16,
		Notes:         append(limits, "a job counts as found unsettled when its connection was cut, too: an upper bound"),
	}
	if t.options.QueueType == QueueQuorum {
		if caps.Priority = core.SupportNone; major >= 4 {
			caps.Priority = core.SupportWeaker
			caps.Notes = append(caps.Notes, "priorities of a quorum queue, from RabbitMQ 4, are two, high and medium, normal and low, and not strict: two of the higher for one of the lower")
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

// maxPriority is x-max-priority of a classic queue: one for each level but the
// lowest, which is what a message without a priority has.
const maxPriority = 4

// priorityOf is a level as a message's priority.
func (t topology) priorityOf(level core.Priority) uint8 {
	if !t.levels {
		return 0
	}
	classic := map[core.Priority]uint8{core.PriorityCritical: 4, core.PriorityHigh: 3, core.PriorityMedium: 2, core.PriorityNormal: 1, core.PriorityLow: 0}
	if t.options.QueueType == QueueClassic {
		return classic[level]
	}
	if level < core.PriorityNormal { // quorum queues take 5 and more for high
		return 5
	}
	return 1
}
