package tracking

import (
	"strings"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/testenv/testredis"
	redisdriver "github.com/goconsumer/consumer/transport/redis"
)

func connect(t *testing.T, url string) redis.UniversalClient {
	driver, err := redisdriver.New(url, redisdriver.Options{})
	must(t, err)
	client := driver.NewClient()
	t.Cleanup(func() {
		must(t, client.Close())
		must(t, driver.Close(t.Context()))
	})
	return client
}

func TestRedisStore(t *testing.T) {
	t.Parallel()
	for name, start := range map[string]func(*testing.T) string{
		"standalone": func(t *testing.T) string { return testredis.Start(t).URL() },
		"valkey":     func(t *testing.T) string { return testredis.StartKind(t, testredis.Valkey).URL() },
		"sentinel":   func(t *testing.T) string { return testredis.StartSentinel(t).URL() },
		"cluster":    func(t *testing.T) string { return testredis.StartCluster(t, false).URL() },
	} {
		t.Run(name, func(t *testing.T) {
			client := connect(t, start(t))
			testStore(t, func(t *testing.T) Store { return NewRedisStore(client, t.Name()) })
		})
	}
}

func TestRedisKeepsOnlyCountersAfterRetention(t *testing.T) {
	t.Parallel()
	client := connect(t, testredis.Start(t).URL())
	f := newFixture(t, NewRedisStore(client, ""), Options{})
	f.send(f.runOf("complete", 1, core.OutcomeSuccess))
	f.record("cancelled", 0)
	must(t, f.Cancel(f.ctx, "cancelled"))
	f.send(f.runOf("cancelled", 1, core.OutcomeDiscarded))

	// Expiry must work on a full server, or it would stay full.
	must(t, client.ConfigSet(f.ctx, "maxmemory", "1").Err())
	f.sweepAfter(2 * f.options.Retention)
	equal(t, "keys", client.Keys(f.ctx, "*").Val(), []string{"{tracking}:counters"})
}

func TestRedisLeavesRecordsOfALaterFormatAlone(t *testing.T) {
	t.Parallel()
	client := connect(t, testredis.Start(t).URL())
	f := newFixture(t, NewRedisStore(client, ""), Options{})
	must(t, client.HSet(f.ctx, "{tracking}:jobs", "j", "\x02later").Err())
	f.record("j", 0)
	if _, err := f.Get(f.ctx, "j"); err == nil || !strings.Contains(err.Error(), "format version 2") {
		t.Fatalf("error = %v, want one that names the version", err)
	}
}
