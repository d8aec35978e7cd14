package inserts

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/feature/unique"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/tracking"
	"github.com/goconsumer/consumer/transport"
)

// decode returns false for a row that only its worker can decide about.
func decode(ctx context.Context, process *config.Process, stored transport.StoredJob) (core.Outgoing, bool) {
	job, err := process.Parser().Parse(ctx, stored.Delivery())
	if err != nil || job.Type == core.TypeUndecoded {
		return core.Outgoing{}, false
	}
	out := core.Outgoing{Job: job}
	if !stored.Due.IsZero() {
		out.Delay = max(time.Until(stored.Due), 0)
	}
	return out, true
}

// record makes jobs visible to operators before their delivery. It is safe to repeat.
func record(ctx context.Context, tracker *tracking.Tracker, process *config.Process, batch transport.Review) error {
	var positions []int
	for i, stored := range batch.Jobs() {
		out, ok := decode(ctx, process, stored)
		if ok {
			tracker.Published(ctx, process.Name, out)
		}
		positions = append(positions, i)
	}
	err := tracker.Flush(ctx)
	if err != nil {
		return err
	}
	return batch.Pass(ctx, positions)
}

// publishHeld sends held jobs through the publish interceptors, and back into their rows.
func publishHeld(ctx context.Context, s *host.Service, process *config.Process, batch transport.Review) error {
	port := rowPort{batch: batch, positions: map[string]int{}}
	var jobs []core.Outgoing
	var unchanged []int
	for i, stored := range batch.Jobs() {
		out, ok := decode(ctx, process, stored)
		if !ok || out.Job.Origin() != nil || !isPublishable(s, process, out) {
			unchanged = append(unchanged, i)
			continue
		}
		_, repeatsID := port.positions[out.Job.ID]
		if repeatsID { // the rest is left for the next batch, which keeps the order
			break
		}
		port.positions[out.Job.ID] = i
		jobs = append(jobs, out)
	}
	publisher, err := s.PublisherThrough(process, port, s.Extensions(process))
	if err != nil {
		return err
	}
	var duplicates []int
	var failed error
	for i, err := range publisher.PublishBatch(ctx, jobs) {
		position := port.positions[jobs[i].Job.ID]
		switch {
		case errors.Is(err, unique.ErrDuplicate):
			s.Logger().Info("inserts.duplicate", "process", process.Name, "jobId", jobs[i].Job.ID, "error", err.Error())
			duplicates = append(duplicates, position)
		case errors.Is(err, core.ErrTooLarge): // with the members that the interceptors have added
			unchanged = append(unchanged, position)
		case !errors.Is(err, core.ErrNotSent):
			failed = cmp.Or(failed, err)
		}
	}
	return errors.Join(failed, batch.Drop(ctx, duplicates), batch.Pass(ctx, unchanged))
}

// isPublishable is false for a job that a publish would refuse. Its transaction has committed, so it runs as it is.
func isPublishable(s *host.Service, process *config.Process, out core.Outgoing) bool {
	err := cmp.Or(s.CheckOptions(process, out), host.CheckSize(process, out.Job))
	if err != nil {
		s.Logger().Warn("inserts.options_ignored", "process", process.Name, "jobId", out.Job.ID, "error", err.Error())
	}
	return err == nil
}

// rowPort publishes each job into the row that it came from.
type rowPort struct {
	batch     transport.Review
	positions map[string]int // by job id
}

func (p rowPort) Publish(ctx context.Context, msgs []core.Message) []error {
	positions := make([]int, len(msgs))
	for i, m := range msgs {
		positions[i] = p.positions[m.ID]
	}
	return p.batch.Replace(ctx, positions, msgs)
}

func (rowPort) Close(context.Context) error { return nil }
