package lease

import (
	"context"
	"errors"
	"strconv"
	"time"

	goredis "github.com/redis/go-redis/v9"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/transport/redis/internal/broker"
)

var errDataLost = errors.New("its Redis has lost its keys, as after a restart without persistence or a flush")

// reportDataLoss tells whether the lease of a lost consumer has vanished with the server's data. It fails only
// if the server is down.
func (m *Manager) reportDataLoss(ctx context.Context, lost *Consumer) error {
	// A recovery leaves this key for a while.
	err := m.q.Client().Get(ctx, lost.Sequence).Err()
	if err != goredis.Nil {
		if broker.IsReply(err) {
			return nil
		}
		return err
	}
	// No worker recovers a lease before it has expired. After that time, only the server can tell.
	silence := time.Since(*m.renewedAt.Load())
	if silence >= m.ttl {
		info, err := m.q.Info(ctx)
		if err != nil || !hasStartedEmpty(info, silence) {
			return err
		}
	}
	m.health.Event(&core.Event{Kind: core.EventDataLost, Err: errDataLost})
	return nil
}

// hasStartedEmpty reports whether a server has started within a period, and has loaded no keys. Redis 6 does not tell.
func hasStartedEmpty(info map[string]string, period time.Duration) bool {
	uptime, err := strconv.Atoi(info["uptime_in_seconds"])
	// The server rounds its uptime by up to a second.
	hasRestarted := err == nil && time.Duration(uptime-1)*time.Second <= period
	return hasRestarted && info["aof_enabled"] == "0" && info["rdb_last_load_keys_loaded"] == "0"
}
