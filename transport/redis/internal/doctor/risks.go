package doctor

import (
	"context"
	"strings"
	"sync"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/engineapi/snapshot"
	"github.com/goconsumer/consumer/internal/shared/riskcheck"
	"github.com/goconsumer/consumer/transport/redis/internal/broker"
	"github.com/goconsumer/consumer/transport/redis/internal/keyspace"
)

const evictionFix = "CONFIG SET maxmemory-policy noeviction"

// ReportRisks notifies a running worker's engine of settings that lose jobs. A
// check that cannot reach the server leaves its last result in place. logOnce limits the
// warning about a volatile eviction policy. The server's settings may be maxAge old.
func ReportRisks(ctx context.Context, q *broker.Queue, notices core.Notices, logOnce *sync.Once, maxAge time.Duration) {
	info, err := broker.Share(ctx, q, q.Client(), "memory", maxAge, func() (map[string]string, error) { return q.Info(ctx, "memory") })
	if err == nil {
		var risks []snapshot.Risk
		switch server, policy := q.Address(), info["maxmemory_policy"]; {
		case strings.HasPrefix(policy, "allkeys-"):
			risks = []snapshot.Risk{{Object: "redis " + server, Fix: evictionFix,
				Problem: "maxmemory-policy is " + policy + ": Redis deletes whole queues when its memory is full"}}
		case strings.HasPrefix(policy, "volatile-"): // keys that hold jobs have no TTL
			logOnce.Do(func() {
				q.Binding.Logger.Warn("redis.eviction", "server", server, "policy", policy, "loses", "crash counts", "fix", evictionFix)
			})
		}
		riskcheck.Report(notices, "eviction", risks)
	}
}

func unreadFix(k *keyspace.Keys) string {
	if len(k.Lists) > 1 && k.SharedRoutes == "" {
		return "remove redis.keys.priority and set priority: levels on the process"
	}
	return "set priority: levels on the process"
}
