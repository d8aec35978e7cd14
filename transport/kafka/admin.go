package kafka

import (
	"context"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/transport"
	"github.com/goconsumer/consumer/transport/kafka/internal/cluster"
	"github.com/goconsumer/consumer/transport/kafka/internal/group"
	"github.com/goconsumer/consumer/transport/kafka/internal/inspect"
	"github.com/goconsumer/consumer/transport/kafka/internal/queue"
	"github.com/goconsumer/consumer/transport/kafka/internal/retention"
)

var (
	_ core.Inspector      = (*Driver)(nil)
	_ transport.Diagnoser = (*Driver)(nil)
	_ transport.Drainer   = (*Driver)(nil)
	_ transport.Peeker    = (*Driver)(nil)
)

// Inspect implements core.Inspector from the group's offsets. Running jobs count as ready, unless
// a source of this driver runs them. A waiting retry in strict order counts as delayed and as lag.
func (d *Driver) Inspect(ctx context.Context, b core.Binding) (core.QueueStats, error) {
	cfg, err := d.configOf(b)
	if err != nil {
		return core.QueueStats{}, err
	}
	stats, err := inspect.Stats(ctx, cfg, d.sources.InFlight)
	if err != nil || cfg.Strict == queue.StrictNone {
		return stats, err
	}
	err = cfg.WithAdmin(ctx, func(ctx context.Context, adm *cluster.Admin) error {
		return group.AddBlockedKeys(ctx, cfg, adm, &stats)
	})
	return stats, err
}

// Diagnose implements transport.Diagnoser.
func (d *Driver) Diagnose(ctx context.Context, b core.Binding) (findings []transport.Finding, err error) {
	err = d.withAdmin(ctx, b, func(ctx context.Context, cfg *queue.Config, adm *cluster.Admin) (err error) {
		if b.IsTopic {
			findings, err = inspect.DiagnoseEvent(ctx, cfg, adm)
			return err
		}
		findings, err = inspect.Diagnose(ctx, cfg, adm)
		if err != nil {
			return err
		}
		kept, _ := retention.Check(ctx, cfg, adm) // The other checks report a topic or group that cannot be read.
		findings = append(findings, kept...)
		return nil
	})
	return findings, err
}

// Drain implements transport.Drainer. It commits the group's offsets, so no member of the group may
// read these topics. Records stay in the job topic for other groups.
func (d *Driver) Drain(ctx context.Context, b core.Binding, limit int, store func([]transport.StoredJob) error) error {
	cfg, err := d.configOf(b)
	if err != nil {
		return err
	}
	if cfg.Share {
		return core.SetupKeyf("kafka.mode", "jobs cannot be moved out of process %s: with kafka.mode: share, Kafka does not report which records are finished", b.Process)
	}
	return group.Drain(ctx, cfg, limit, store)
}

// Peek implements transport.Peeker. It reads from the group's offsets without joining the group, so
// running jobs are included. In share mode, so are jobs that finished before an earlier one.
func (d *Driver) Peek(ctx context.Context, b core.Binding, limit int) ([]transport.StoredJob, error) {
	cfg, err := d.configOf(b)
	if err != nil {
		return nil, err
	}
	return group.Peek(ctx, cfg, limit)
}

// withAdmin calls f with the settings of b, the shared admin client and a context with a timeout.
func (d *Driver) withAdmin(ctx context.Context, b core.Binding, f func(context.Context, *queue.Config, *cluster.Admin) error) error {
	cfg, err := d.configOf(b)
	if err != nil {
		return err
	}
	return cfg.WithAdmin(ctx, func(ctx context.Context, adm *cluster.Admin) error { return f(ctx, cfg, adm) })
}
