package brokerops

import (
	"context"

	"github.com/goconsumer/consumer/core"
)

// PartitionChecker is implemented by drivers whose options ask for partitions, which only a new topic gets.
type PartitionChecker interface {
	// Shortfalls returns the topics of a process or a topic that have fewer partitions than the options ask for.
	Shortfalls(ctx context.Context, b core.Binding) ([]Shortfall, error)
}

// Shortfall is a topic with too few partitions.
type Shortfall struct {
	Topic   string // its name at the broker
	Problem string
	Fix     string // It has the broker's command.
}
