package redis

import (
	goredis "github.com/redis/go-redis/v9"

	"github.com/goconsumer/consumer/internal/recordstore/redisstore"
	"github.com/goconsumer/consumer/internal/state"
	"github.com/goconsumer/consumer/internal/state/redisstate"
	"github.com/goconsumer/consumer/tracking"
)

// NewTrackingStore returns a store for consumer.WithTracking on a standalone, Sentinel or Cluster client, which the
// caller closes. All keys start with "{prefix}:", so they share one Cluster slot. The
// default prefix is "tracking". The client should set ContextTimeoutEnabled.
func NewTrackingStore(client goredis.UniversalClient, prefix string) tracking.Store {
	return redisstore.New(client, prefix)
}

// StateBackend supplies a host's state store, on the driver's connections. It is not for applications.
func (d *Driver) StateBackend(prefix string, mayHoldQueue bool) state.Backend {
	client, release := d.pool.SharedClient()
	return redisstate.NewShared(client, release, prefix, mayHoldQueue)
}

// RecordStore supplies a host's tracking store, on the driver's connections. It is not for applications.
func (d *Driver) RecordStore(prefix string) (store tracking.Store, release func() error) {
	client, release := d.pool.SharedClient()
	return redisstore.New(client, prefix), release
}
