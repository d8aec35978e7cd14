package redis

import (
	goredis "github.com/redis/go-redis/v9"

	"github.com/goconsumer/consumer/internal/recordstore/redisstore"
	"github.com/goconsumer/consumer/tracking"
)

// NewTrackingStore returns a store for consumer.WithTracking on a standalone, Sentinel or Cluster client, which the
// caller closes. All keys start with "{prefix}:", so they share one Cluster slot. The
// default prefix is "tracking". The client should set ContextTimeoutEnabled.
func NewTrackingStore(client goredis.UniversalClient, prefix string) tracking.Store {
	return redisstore.New(client, prefix)
}
