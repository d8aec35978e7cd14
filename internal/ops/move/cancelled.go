package move

import (
	"context"
	"slices"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/brokerops"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/transport"
)

// publishUncancelled is publish without the messages that are cancelled for the source. A cancellation that names one
// subscriber would not stop the job at another.
func (m *move) publishUncancelled(ctx context.Context, path *host.Path, port core.PublishPort, batch []transport.StoredJob) error {
	driver, _ := m.deps.Connections.CurrentDriver(m.from.Transport) // It is draining.
	_, hasSubscribers := driver.(brokerops.Broadcaster)
	if !hasSubscribers || m.isSwitch() {
		return m.publish(ctx, path, port, batch)
	}
	hasLeft, err := m.dropCancelled(ctx, batch)
	if err != nil {
		return err
	}
	var rest []transport.StoredJob
	var positions []int
	for i, stored := range batch {
		if !hasLeft[i] {
			rest = append(rest, stored)
			positions = append(positions, i)
		}
	}
	err = m.publish(ctx, path, port, rest)
	if err == nil {
		return nil
	}
	for _, i := range brokerops.StoredOf(positions, err) {
		hasLeft[i] = true
	}
	return &brokerops.PartialError{Stored: hasLeft, Err: err}
}

// dropCancelled ends the stale messages of a batch as emptying does, and reports which they are.
func (m *move) dropCancelled(ctx context.Context, batch []transport.StoredJob) ([]bool, error) {
	var decoded []*host.ChangedJob
	jobs := make([]host.ChangedJob, len(batch))
	for i, stored := range batch {
		job, _ := m.decode(ctx, stored) // The publish reports an error.
		jobs[i] = host.ChangedJob{Old: job, Due: stored.Due}
		if isDecoded(job) {
			decoded = append(decoded, &jobs[i])
		}
	}
	err := m.deps.Features.Change(ctx, host.Change{Kind: host.Empty, Process: m.from.Name}, func(path *host.Path) error {
		err := path.Check(ctx, decoded)
		if err != nil {
			return err
		}
		return path.Begin(ctx, slices.DeleteFunc(decoded, func(job *host.ChangedJob) bool { return !job.IsStale }))
	})
	isDropped := make([]bool, len(batch))
	for i, job := range jobs {
		isDropped[i] = job.IsStale && job.Err == nil
	}
	return isDropped, err
}
