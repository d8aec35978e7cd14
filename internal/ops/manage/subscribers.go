package manage

import (
	"context"
	"slices"

	"github.com/goconsumer/consumer/tracking"
)

// InOtherSubscribers returns the records that the config's other subscribers have of an event. It leaves out those that it cannot read.
func InOtherSubscribers(ctx context.Context, j *Jobs, event tracking.Job) (records []tracking.Job) {
	cfg := j.deps.Config()
	for _, p := range cfg.Processes {
		isSubscriber := cfg.ShareTopic(event.Process, p.Name) || slices.Contains(j.deps.Queues.Subscribers(event.Process), p.Name)
		if !isSubscriber || p.Name == event.Process {
			continue
		}
		if record, err := j.In(p.Name).Get(ctx, event.ID); err == nil {
			records = append(records, record)
		}
	}
	return records
}
