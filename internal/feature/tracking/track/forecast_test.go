package track

import (
	"math"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/recordstore/memstore"
	"github.com/goconsumer/consumer/internal/recordstore/redisstore"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/testredis"
	"github.com/goconsumer/consumer/tracking"
)

// bytesInRedis leaves out the stream of events, which has its own limit.
func bytesInRedis(t *testing.T, client redis.UniversalClient) (total int64) {
	for _, key := range client.Keys(t.Context(), "*").Val() {
		if key != "{tracking}:events" {
			total += client.MemoryUsage(t.Context(), key, 0).Val()
		}
	}
	return total
}

func (f *fixture) wantWarning(share float64, want string) {
	f.t.Helper()
	warning, err := f.RetentionWarning(f.ctx, share)
	testenv.Must(f.t, err)
	if !strings.Contains(warning, want) || (warning == "") != (want == "") {
		f.t.Errorf("the warning is %q, want %q", warning, want)
	}
}

func TestRetentionThatWillNotFitIsForecast(t *testing.T) {
	t.Parallel()
	client := connect(t, testredis.Start(t).URL())
	store := redisstore.New(client, "")
	f := withoutLoops(t, store, tracking.Options{})
	f.finishMany(2000, core.OutcomeSuccess, 100)
	size, err := f.forecast(f.ctx)
	testenv.Must(t, err)
	actual := float64(bytesInRedis(t, client))
	t.Logf("estimated %.0f bytes of %.0f", size.present, actual)
	if size.present < 0.75*actual || size.present > 1.25*actual {
		t.Error("the estimate is off by more than a quarter")
	}
	// Without maxmemory, the machine is the limit.
	withoutLoops(t, store, tracking.Options{Retention: 10_000 * day, MaxComplete: math.MaxInt32}).wantWarning(0, "will need about")

	testenv.Must(t, client.ConfigSet(f.ctx, "maxmemory", "16mb").Err())
	f.wantWarning(0, "will need about")
	withoutLoops(t, store, tracking.Options{MaxComplete: 5000}).wantWarning(0, "")
	withoutLoops(t, store, tracking.Options{Retention: time.Minute}).wantWarning(0, "")
	testenv.Must(t, client.Set(f.ctx, "neighbour", strings.Repeat("x", 1<<20), 0).Err())
	f.wantWarning(0.25, "")
	f.finishMany(3000, core.OutcomeSuccess, 100)
	f.wantWarning(0.25, "will need about")
}

func TestSuccessesAreEvictedFirst(t *testing.T) {
	t.Parallel()
	overfill := func(f *fixture) {
		f.finishMany(50, core.OutcomeDead, 4000)
		f.finishMany(50, core.OutcomeDiscarded, 4000)
		for range 40 {
			f.finishMany(50, core.OutcomeSuccess, 4000)
			f.space.makeSpace(f.ctx)
		}
		equal(f.t, "dead and discarded", []int64{f.countOf(tracking.StateDead), f.countOf(tracking.StateDiscarded)}, []int64{50, 50})
		kept := f.countOf(tracking.StateComplete)
		if kept == 0 || kept > 1500 {
			f.t.Errorf("%d successes are kept, want as many as fit into 6 MB", kept)
		}
	}
	t.Run("memory", func(t *testing.T) {
		overfill(withoutLoops(t, memstore.New(6<<20), tracking.Options{}))
	})
	t.Run("redis", func(t *testing.T) {
		client := connect(t, testredis.Start(t, "--maxmemory", "8mb").URL())
		f := withoutLoops(t, redisstore.New(client, ""), tracking.Options{})
		overfill(f)
		withoutLoops(t, redisstore.New(client, ""), tracking.Options{}).wantWarning(1, "were deleted before")

		testenv.Must(t, client.ConfigSet(f.ctx, "maxmemory", "1").Err())
		for range 30 {
			f.space.makeSpace(f.ctx)
		}
		equal(t, "dead records once no success is left", f.countOf(tracking.StateDead), 0)
	})
}
