package track

import (
	"context"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/recordstore/redisstore"
	"github.com/goconsumer/consumer/internal/shared/jobrecord"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/testredis"
	"github.com/goconsumer/consumer/tracking"
	redisdriver "github.com/goconsumer/consumer/transport/redis"
)

func connect(t testing.TB, url string) redis.UniversalClient {
	driver, err := redisdriver.Open(url, redisdriver.Options{})
	testenv.Must(t, err)
	client := driver.NewClient()
	t.Cleanup(func() {
		testenv.Must(t, client.Close())
		testenv.Must(t, driver.Close(t.Context()))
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
			testStore(t, func(t *testing.T) tracking.Store { return redisstore.New(client, t.Name()) })
		})
	}
}

func TestRedisKeepsOnlyCountersAfterRetention(t *testing.T) {
	t.Parallel()
	client := connect(t, testredis.Start(t).URL())
	f := newFixture(t, redisstore.New(client, ""), tracking.Options{})
	f.send(f.runOf("complete", 1, core.OutcomeSuccess))
	f.record("cancelled", 0)
	testenv.Must(t, f.Cancel(f.ctx, "cancelled"))
	f.send(f.runOf("cancelled", 1, core.OutcomeDiscarded))

	// Expiry must work on a full server, or it would stay full.
	testenv.Must(t, client.ConfigSet(f.ctx, "maxmemory", "1").Err())
	f.maintainAfter(2 * f.options.Retention)
	equal(t, "keys", client.Keys(f.ctx, "*").Val(), []string{"{tracking}:counters"})
}

func TestRedisLeavesRecordsOfALaterFormatAlone(t *testing.T) {
	t.Parallel()
	client := connect(t, testredis.Start(t).URL())
	f := newFixture(t, redisstore.New(client, ""), tracking.Options{})
	testenv.Must(t, client.HSet(f.ctx, "{tracking}:jobs", "j", "\x02later").Err())
	f.record("j", 0)
	if _, err := f.Get(f.ctx, "j"); err == nil || !strings.Contains(err.Error(), "format version 2") {
		t.Fatalf("error = %v, want one that names the version", err)
	}
}

// requestWatcher notes the largest request. It can send each script twice, as a Cluster client does
// after a lost reply.
type requestWatcher struct {
	largest atomic.Int64
	writes  atomic.Int64 // scripts and reads of entries
	resends bool
}

func (*requestWatcher) DialHook(next redis.DialHook) redis.DialHook { return next }

func (w *requestWatcher) ProcessHook(next redis.ProcessHook) redis.ProcessHook {
	return func(ctx context.Context, cmd redis.Cmder) error {
		w.note(cmd)
		return next(ctx, cmd)
	}
}

func (w *requestWatcher) ProcessPipelineHook(next redis.ProcessPipelineHook) redis.ProcessPipelineHook {
	return func(ctx context.Context, cmds []redis.Cmder) error {
		for _, cmd := range cmds {
			w.note(cmd)
		}
		if w.resends && cmds[0].Name() == "evalsha" {
			_ = next(ctx, cmds)
		}
		return next(ctx, cmds)
	}
}

func (w *requestWatcher) note(cmd redis.Cmder) {
	if cmd.Name() == "evalsha" || cmd.Name() == "hmget" {
		w.writes.Add(1)
	}
	for n := int64(len(cmd.Args())); w.largest.Load() < n; {
		w.largest.Store(n)
	}
}

func TestRedisRequestsFitElastiCacheServerless(t *testing.T) {
	t.Parallel()
	client, watcher := connect(t, testredis.Start(t).URL()), &requestWatcher{}
	client.AddHook(watcher)
	f := newFixture(t, redisstore.New(client, ""), tracking.Options{})
	ids := make([]string, 5000)
	for i := range ids {
		ids[i] = strconv.Itoa(i)
	}
	for _, id := range ids[:commitBatch] {
		f.record(id, 0)
	}
	lines := make([]jobrecord.LogLine, 100)
	testenv.Must(t, f.store.modify(f.ctx, ids, func(n *jobrecord.Entry) {
		for _, e := range n.Records {
			e.Logs, e.Changed = lines, e.Stored()
		}
	}))
	stored, err := f.store.Logs(f.ctx, ids[commitBatch-1])
	testenv.Must(t, err)
	if len(stored) != len(lines) || watcher.largest.Load() > 3999 {
		t.Errorf("%d lines are stored, and a request had %d arguments", len(stored), watcher.largest.Load())
	}
}

func TestRedisAppliesAResentCommitOnce(t *testing.T) {
	t.Parallel()
	client := connect(t, testredis.Start(t).URL())
	client.AddHook(&requestWatcher{resends: true})
	f := newFixture(t, redisstore.New(client, ""), tracking.Options{})
	f.record("j", 0)
	edits := 0
	testenv.Must(t, f.store.modify(f.ctx, []string{"j"}, func(n *jobrecord.Entry) {
		edits++
		n.Records[0].Changed = edits < 10
	}))
	equal(t, "edits", edits, 1)
}

func TestRedisRecordsAPublishWithOneRequest(t *testing.T) {
	t.Parallel()
	client, watcher := connect(t, testredis.Start(t).URL()), &requestWatcher{}
	client.AddHook(watcher)
	f := withoutLoops(t, redisstore.New(client, ""), tracking.Options{})
	f.record("first", 0)
	equal(t, "requests for a new id", watcher.writes.Swap(0), 1)
	f.enqueue("p", f.newPublish("first"))
	equal(t, "requests for a known id", watcher.writes.Swap(0), 2)
}
