package redis

import (
	"context"
	"errors"
	"time"

	"github.com/goconsumer/consumer/transport/redis/internal/broker"
)

const (
	// maxUnchanged bounds the effect of a failover that the driver has not noticed. Without a
	// source, it sends nothing that the former master would refuse.
	maxUnchanged = 10 * time.Second
	// retryRefusedWatch keeps a denied command from filling the server's ACL log.
	retryRefusedWatch = 10 * time.Minute
)

// WatchKey saves reads of a key that a program polls through [Driver.NewClient]. If mayHaveChanged
// returns false, the key is unchanged since the previous call returned. It always returns true on a
// Cluster, and on a server without CLIENT TRACKING.
//
// Calls of mayHaveChanged must not overlap. Call stop when the polling ends.
func (d *Driver) WatchKey(key string) (mayHaveChanged func(context.Context) bool, stop func()) {
	if d.pool.Endpoint.Mode == broker.Cluster { // nothing would report that the key's slot has moved
		return func(context.Context) bool { return true }, func() {}
	}
	watch := d.pool.NewWatch(0)
	var readAt, refusedAt time.Time
	mayHaveChanged = func(ctx context.Context) bool {
		quiet := watch.Quiet()
		if quiet && time.Since(readAt) < maxUnchanged {
			return false
		}
		if !quiet && time.Since(refusedAt) > retryRefusedWatch {
			if _, err := watch.Arm(ctx, key); errors.Is(err, broker.ErrNoTracking) {
				refusedAt = time.Now()
			}
		}
		readAt = time.Now()
		return true
	}
	return mayHaveChanged, watch.Close
}
