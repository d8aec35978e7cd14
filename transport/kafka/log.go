package kafka

import (
	"context"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/brokerops"
	"github.com/goconsumer/consumer/transport"
	"github.com/goconsumer/consumer/transport/kafka/internal/group"
	"github.com/goconsumer/consumer/transport/kafka/internal/queue"
)

var _ brokerops.Log = (*Driver)(nil)

// PeekSince implements brokerops.Log for the job topics.
func (d *Driver) PeekSince(ctx context.Context, b core.Binding, since time.Time, limit int) ([]transport.StoredJob, error) {
	cfg, err := d.configOf(b)
	if err != nil {
		return nil, err
	}
	return group.PeekSince(ctx, cfg, since, limit)
}

// CountFinished implements brokerops.Log. It counts offsets, which transaction markers and compacted records have too.
func (d *Driver) CountFinished(ctx context.Context, b core.Binding, since time.Time) (int64, error) {
	cfg, err := d.rewindable(b)
	if err != nil {
		return 0, err
	}
	return group.CountFinished(ctx, cfg, since)
}

// Rewind implements brokerops.Log. Kafka accepts its offsets only while the group has no members.
func (d *Driver) Rewind(ctx context.Context, b core.Binding, to time.Time, prepare func([]transport.StoredJob) error) (int64, error) {
	cfg, err := d.rewindable(b)
	if err != nil {
		return 0, err
	}
	return group.Rewind(ctx, cfg, to, prepare)
}

func (d *Driver) rewindable(b core.Binding) (*queue.Config, error) {
	cfg, err := d.configOf(b)
	if err == nil && cfg.Share {
		err = core.SetupKeyf("kafka.mode", "process %s cannot be rewound: with kafka.mode: share, Kafka does not report which records are finished", b.Process)
	}
	return cfg, err
}
