package redis

import (
	"context"
	"strings"

	goredis "github.com/redis/go-redis/v9"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/secret"
	"github.com/goconsumer/consumer/internal/brokerops/storeserver"
	"github.com/goconsumer/consumer/internal/recordstore/redisstore"
	"github.com/goconsumer/consumer/internal/state"
	"github.com/goconsumer/consumer/internal/state/redisstate"
	"github.com/goconsumer/consumer/tracking"
	"github.com/goconsumer/consumer/transport"
	"github.com/goconsumer/consumer/transport/redis/internal/doctor"
)

// NewTrackingStore returns a store for consumer.WithTracking on a standalone, Sentinel or Cluster client, which the
// caller closes. All keys start with "{prefix}:", so they share one Cluster slot. The
// default prefix is "tracking". The client should set ContextTimeoutEnabled.
func NewTrackingStore(client goredis.UniversalClient, prefix string) tracking.Store {
	return redisstore.New(client, prefix)
}

// StoreServer supplies a host's stores, on the driver's connections. It is not for applications.
func (d *Driver) StoreServer() storeserver.Server { return storeServer{d} }

type storeServer struct{ driver *Driver }

func (storeServer) Family() string { return "redis" }

func (storeServer) UsesPrefix() bool { return true }

func (s storeServer) State(prefix string, mayHoldQueue bool) state.Backend {
	client, release := s.driver.pool.SharedClient()
	return redisstate.NewShared(client, release, prefix, mayHoldQueue)
}

func (s storeServer) Records(prefix string) (store tracking.Store, release func() error) {
	client, release := s.driver.pool.SharedClient()
	return redisstore.New(client, prefix), release
}

// Verify finds nothing, because a store creates its keys as it writes.
func (storeServer) Verify(context.Context, string) error { return nil }

func (storeServer) Remedy(err error) string {
	switch {
	case !state.IsRedisReply(err) && !secret.IsDenied(err):
		return ""
	case strings.Contains(err.Error(), "OOM "):
		return "raise maxmemory"
	}
	return "connect to the primary, with the ACL listed in docs/reference/redis.md"
}

// Diagnose checks the eviction policy, persistence and memory of the server, or of one Cluster node.
func (s storeServer) Diagnose(ctx context.Context, loss string) []transport.Finding {
	q, _, err := s.driver.resolve(core.Binding{Queue: "doctor"})
	if err != nil {
		return nil
	}
	findings := doctor.DiagnoseServer(ctx, q)
	for i, f := range findings {
		if f.Check != "memory" && f.Check != "connections" {
			findings[i].Consequence = "if Redis loses keys, " + loss
		}
	}
	return findings
}
