package queueops

import (
	"context"
	"errors"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/brokerops"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/feature/idempotency"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/tracking"
	"github.com/goconsumer/consumer/transport"
)

// CountRewind returns the most records that Rewind would make run again.
func CountRewind(ctx context.Context, connections *host.Connections, name string, to time.Time) (int64, error) {
	process, log, err := host.DriverAs[brokerops.Log](connections, name, "rewind")
	if err != nil {
		return 0, err
	}
	count, err := log.CountFinished(ctx, connections.Binding(process), to)
	return count, conflictIfInUse(err)
}

// Rewind makes the finished records of a process from a time on run again. It frees their idempotency keys
// before it moves the position, so that an interrupted call can be repeated.
func Rewind(ctx context.Context, s *host.Roles, keys *idempotency.Feature, name string, to time.Time) (int64, error) {
	process, log, err := host.DriverAs[brokerops.Log](s.Connections, name, "rewind")
	if err != nil {
		return 0, err
	}
	var freeKeys func([]transport.StoredJob) error
	if s.StateConfig().State != nil {
		freeKeys = func(batch []transport.StoredJob) error { return freeKeysOf(ctx, keys, process, batch) }
	}
	count, err := log.Rewind(ctx, s.Binding(process), to, freeKeys)
	return count, conflictIfInUse(err)
}

func freeKeysOf(ctx context.Context, feature *idempotency.Feature, process *config.Process, batch []transport.StoredJob) error {
	var jobs []*core.Job
	parser := process.Parser()
	for _, stored := range batch {
		job, err := parser.Parse(ctx, stored.Delivery())
		if errors.Is(err, core.ErrDecodeLater) {
			return err
		}
		if err == nil { // A message that cannot be decoded has never taken a key.
			jobs = append(jobs, job)
		}
	}
	return feature.Forget(ctx, process, jobs)
}

func conflictIfInUse(err error) error {
	if errors.Is(err, brokerops.ErrQueueInUse) {
		return host.Errorf(tracking.ErrWrongState, "%w", err)
	}
	return err
}
