package amqp

import (
	"testing"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/transport/amqp/internal/topology"
)

func TestQuorumPrioritiesFollowTheServerVersion(t *testing.T) {
	quorum := topology.Topology{QueueType: topology.Quorum, Priorities: true}
	for version, want := range map[[2]int]core.Support{{3, 13}: core.SupportNone, {4, 2}: core.SupportWeaker, {4, 3}: core.SupportNative, {5, 0}: core.SupportNative} {
		if got := capabilities(quorum, version[0], version[1]).Priority; got != want {
			t.Errorf("RabbitMQ %v: support %v, want %v", version, got, want)
		}
	}
	for level, want := range map[core.Priority]uint8{core.PriorityLow: 3, core.PriorityNormal: 4, core.PriorityMedium: 5, core.PriorityHigh: 6, core.PriorityCritical: 7} {
		if got := priorityOf(&quorum, level); got != want {
			t.Errorf("level %v has priority %d, want %d", level, got, want)
		}
	}
}
