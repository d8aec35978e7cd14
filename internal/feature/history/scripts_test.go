package history

import (
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/goconsumer/consumer/internal/state"
	"github.com/goconsumer/consumer/internal/state/redisstate"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/testredis"
)

func TestAWriteCostsTwoCommandsForEachBucket(t *testing.T) {
	t.Parallel()
	ctx, server := t.Context(), testredis.Start(t).Client()
	store := storeOn(state.New(redisstate.New(server, "test", false), discard))
	const writes = 20
	for i := range int64(writes) {
		w := write{sequence: i + 1, at: time.Now(), total: "0:3,", types: []string{"a", "0:1,", "b", "0:2,"}}
		testenv.Must(t, store.add(ctx, "p", "writer", w))
	}

	stats := server.InfoMap(ctx, "commandstats")
	buckets := server.Keys(ctx, "*history:{p}:[0-9]*").Val()
	for command, want := range map[string]int{
		"hmget": writes * len(resolutions), "hset": writes * len(resolutions), "hget": 0, "hincrby": 0,
		"pexpire": writes + len(buckets), // Each write extends the set of writers.
	} {
		calls, _, _ := strings.Cut(strings.TrimPrefix(stats.Item("Commandstats", "cmdstat_"+command), "calls="), ",")
		if got, _ := strconv.Atoi(calls); got != want {
			t.Errorf("%d calls of %s, want %d", got, command, want)
		}
	}
	for _, bucket := range buckets {
		if server.PTTL(ctx, bucket).Val() <= 0 {
			t.Errorf("%s never expires", bucket)
		}
	}
}
