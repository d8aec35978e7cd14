package redis

import (
	"context"
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	goredis "github.com/redis/go-redis/v9"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/testredis"
	"github.com/goconsumer/consumer/transport/redis/internal/broker"
	"github.com/goconsumer/consumer/transport/redis/internal/claim"
)

// neverPolls leaves only the server's reports to tell a source of a change within a test.
var neverPolls = Options{Lease: time.Hour, DelayPoll: time.Hour}

func onQueue(name string) func(*core.Binding) { return func(b *core.Binding) { b.Queue = name } }

// waitingSource is a source that is always in Receive.
type waitingSource struct {
	*source
	notices  *recorder
	received chan *core.Delivery
}

func (w *fixture) openWaiting(d *Driver, change func(*core.Binding)) (*waitingSource, error) {
	s := &waitingSource{notices: &recorder{}, received: make(chan *core.Delivery, 100)}
	opened, err := d.OpenSource(w.Context(), binding(change), s.notices)
	if err != nil {
		return nil, err
	}
	s.source = opened.(*source)
	var receiving sync.WaitGroup
	receiving.Go(func() {
		for w.Context().Err() == nil {
			ds, err := s.Receive(w.Context(), 1)
			for _, d := range ds {
				s.received <- d
			}
			if err != nil || len(ds) == 0 {
				<-time.After(10 * time.Millisecond)
			}
		}
	})
	w.Cleanup(func() {
		receiving.Wait()
		s.Close(context.Background())
	})
	return s, nil
}

// openMany opens sources for the queues q0, q1 and so on at once.
func (w *fixture) openMany(d *Driver, n int) []*waitingSource {
	w.Helper()
	sources := make([]*waitingSource, n)
	var opening sync.WaitGroup
	for i := range sources {
		opening.Go(func() {
			var err error
			sources[i], err = w.openWaiting(d, onQueue(fmt.Sprint("q", i)))
			if err != nil {
				w.Error(err)
			}
		})
	}
	opening.Wait()
	if w.Failed() {
		w.FailNow()
	}
	return sources
}

// wantPromotion adds a due job to the delay set as another program would, and waits for it.
func (w *fixture) wantPromotion(client goredis.Cmdable, s *waitingSource) {
	w.Helper()
	if err := client.ZAdd(w.Context(), s.queue.Keys.Delay, z(1, job("due"))).Err(); err != nil {
		w.Fatal(err)
	}
	w.eventually("the due job arrives", func() bool { return len(s.received) > 0 })
	<-s.received
}

func (w *fixture) wantPause(client goredis.Cmdable, s *waitingSource) {
	w.Helper()
	client.Set(w.Context(), s.queue.Keys.Paused, 1, 0)
	w.eventually("it is paused", func() bool { return s.notices.now().Paused })
	client.Del(w.Context(), s.queue.Keys.Paused)
	w.eventually("it is resumed", func() bool { return !s.notices.now().Paused })
}

// callsOf sums the calls of a command on servers.
func callsOf(ctx context.Context, command string, servers ...*goredis.Client) (n int) {
	calls := regexp.MustCompile(`cmdstat_` + command + `:calls=(\d+)`)
	for _, server := range servers {
		if m := calls.FindStringSubmatch(server.Info(ctx, "commandstats").Val()); m != nil {
			count, _ := strconv.Atoi(m[1])
			n += count
		}
	}
	return n
}

// trackingClients returns the ids of the connections that have CLIENT TRACKING on.
func trackingClients(ctx context.Context, server *goredis.Client) (ids []string) {
	for _, m := range regexp.MustCompile(`(?m)^id=(\d+) .* flags=\w*t\w* `).FindAllStringSubmatch(server.ClientList(ctx).Val(), -1) {
		ids = append(ids, m[1])
	}
	return ids
}

func TestIdleSourcesShareAConnectionAndDoNotPoll(t *testing.T) {
	t.Parallel()
	deployments := map[string]func(*testing.T) (url string, client goredis.Cmdable, masters []*goredis.Client){
		"standalone": func(t *testing.T) (string, goredis.Cmdable, []*goredis.Client) {
			server := testredis.Start(t)
			return server.URL(), server.Client(), []*goredis.Client{server.Client()}
		},
		"sentinel": func(t *testing.T) (string, goredis.Cmdable, []*goredis.Client) {
			testenv.Full(t)
			watched := testredis.StartSentinel(t)
			return watched.URL(), watched.Client(), []*goredis.Client{watched.Master().Client()}
		},
		"cluster": func(t *testing.T) (string, goredis.Cmdable, []*goredis.Client) {
			testenv.Full(t)
			c := testredis.StartCluster(t, false)
			return c.URL(), c.Client(), []*goredis.Client{c.Nodes[0].Client(), c.Nodes[1].Client(), c.Nodes[2].Client()}
		},
	}
	for name, start := range deployments {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			url, client, masters := start(t)
			w := &fixture{T: t, url: url}
			d := w.driver(Options{Lease: time.Hour, DelayPoll: 5 * time.Millisecond, Sweep: 5 * time.Millisecond, Block: 50 * time.Millisecond})
			sources := w.openMany(d, 12)
			polls := func() (n int) {
				for _, command := range []string{"zcount", "zrange", "smembers", "llen", "scan", "blpop"} {
					n += callsOf(t.Context(), command, masters...)
				}
				return n
			}
			w.eventually("every source waits three times without a poll", func() bool {
				before := polls()
				waits := callsOf(t.Context(), "blmove", masters...)
				w.eventually("the waits end", func() bool { return callsOf(t.Context(), "blmove", masters...) >= waits+3*len(sources) })
				return polls() == before
			})
			for _, master := range masters {
				if ids := trackingClients(t.Context(), master); len(ids) != 1 {
					t.Errorf("tracking connections: %v", ids)
				}
			}
			for _, s := range sources {
				w.wantPromotion(client, s)
				w.wantPause(client, s)
			}
		})
	}
}

func TestSourcesThatOpenTogetherShareTheirServerChecks(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	w.openMany(w.driver(Options{}), 20)
	if n := callsOf(t.Context(), `script(?:\|load)?`, w.raw); n >= 20 {
		t.Errorf("%d scripts were loaded for 20 sources", n)
	}
}

func TestChangesAreSeenAfterTheTrackingConnectionBreaks(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	sources := w.openMany(w.driver(Options{Lease: 3 * time.Second, DelayPoll: 50 * time.Millisecond}), 2)
	w.eventually("it tracks", func() bool { return len(trackingClients(t.Context(), w.raw)) == 1 })
	w.raw.ClientKillByFilter(t.Context(), "ID", trackingClients(t.Context(), w.raw)[0])
	for _, s := range sources {
		w.wantPromotion(w.raw, s)
		w.wantPause(w.raw, s)
	}
	w.eventually("it tracks again", func() bool { return len(trackingClients(t.Context(), w.raw)) == 1 })
}

func TestOneQueuesFaultLeavesTheOthersWatched(t *testing.T) {
	t.Parallel()
	for name, harm := range map[string]func(*fixture, *waitingSource){
		"stop":       func(w *fixture, s *waitingSource) { w.close(s.source) },
		"wrong type": func(w *fixture, s *waitingSource) { w.raw.Set(w.Context(), s.queue.Keys.Delay, "text", 0) },
		"permission": func(w *fixture, s *waitingSource) {
			w.raw.Do(w.Context(), "ACL", "SETUSER", "app", "resetkeys", "~*{q1}*")
			w.raw.Del(w.Context(), s.queue.Keys.Members)
			w.raw.Set(w.Context(), s.queue.Keys.Paused, 1, 0)
			w.eventually("a read is denied", func() bool { return len(w.raw.ACLLog(w.Context(), 1).Val()) > 0 })
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := newFixture(t)
			grant(t, w.raw, "app", "on", ">secret", "~*", "+@all")
			w.url = as("app", w.server)
			sources := w.openMany(w.driver(Options{Lease: time.Hour, DelayPoll: 50 * time.Millisecond}), 2)
			w.wantPause(w.raw, sources[0])
			harm(w, sources[0])
			w.wantPromotion(w.raw, sources[1])
			w.wantPause(w.raw, sources[1])
		})
	}
}

func TestLastSourceClosesTheTrackingConnection(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	s, _ := w.open(neverPolls)
	w.eventually("it tracks", func() bool { return len(trackingClients(t.Context(), w.raw)) == 1 })
	w.close(s)
	w.eventually("the connection is closed", func() bool { return len(trackingClients(t.Context(), w.raw)) == 0 })
}

func TestWakeUpsArriveWithoutTracking(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	w.url += "?protocol=2"
	s := w.openMany(w.driver(neverPolls), 1)[0]
	w.blocked(2) // BLMOVE and BLPOP
	if err := publishTo(t, s.driver, binding(onQueue("q0")), core.Message{Body: []byte(job("a")), Delay: time.Millisecond}); err != nil {
		t.Fatal(err)
	}
	w.eventually("the delayed job arrives", func() bool { return len(s.received) == 1 })
}

func TestWatchEndsWhenItCannotBeTrusted(t *testing.T) {
	t.Parallel()
	arm := func(w *fixture) *broker.Watch {
		w.Helper()
		watch := w.driver(Options{}).pool.NewWatch(w.keys.Slot)
		w.eventually("it is armed", func() bool {
			_, err := watch.Arm(w.Context(), w.keys.Delay)
			return err == nil && watch.Quiet()
		})
		return watch
	}
	wantChange := func(w *fixture, watch *broker.Watch) {
		w.Helper()
		w.eventually("it reports a change", func() bool { return len(watch.Changed()) == 1 && !watch.Quiet() })
	}
	t.Run("flush", func(t *testing.T) {
		t.Parallel()
		w := newFixture(t)
		watch := arm(w)
		w.raw.FlushAll(t.Context())
		wantChange(w, watch)
	})
	t.Run("silent server", func(t *testing.T) {
		t.Parallel()
		w := newFixture(t)
		watch := arm(w)
		w.server.Pause()
		defer w.server.Resume()
		wantChange(w, watch)
	})
}

func TestWatchesFollowASlotToAnotherNode(t *testing.T) {
	testenv.Full(t)
	t.Parallel()
	w := newClusterFixture(t, false)
	// The first source's slot is that of the tracking connection, so a later one must move.
	d := w.driver(Options{Lease: time.Hour, DelayPoll: 50 * time.Millisecond, Block: 200 * time.Millisecond})
	w.openMany(d, 12)
	s, err := w.openWaiting(d, onQueue(queue))
	if err != nil {
		t.Fatal(err)
	}
	from, slot := w.cluster.Owner(w.keys.Leases)
	to := w.cluster.Nodes[0]
	if to == from {
		to = w.cluster.Nodes[1]
	}
	w.cluster.BeginMove(slot, from, to)
	w.cluster.EndMove(slot, from, to)
	w.wantPromotion(w.client, s)
}

func TestCountsOfAnIdleQueueAreNeverStale(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	s, _, err := w.driver(Options{}).register(t.Context(), binding(), &recorder{}) // moves no job
	if err != nil {
		t.Fatal(err)
	}
	s.startReceiver(claim.Config{})
	defer w.close(s)
	ctx := t.Context()
	describe := func(d *Driver) string {
		stats, err := d.Inspect(ctx, binding())
		if err != nil {
			t.Fatal(err)
		}
		return fmt.Sprint(*stats.Ready, *stats.InFlight, *stats.Delayed, *stats.Dead, *stats.Paused)
	}
	uncached := w.driver(Options{})
	own := s.leases.Current().Processing
	for _, change := range []string{
		"LPUSH " + w.keys.Dead + " a", "LPUSH " + w.keys.Dead + " b", "ZADD " + w.keys.Delay + " 1e15 a", "SET " + w.keys.Paused + " 1",
		"LPUSH " + w.keys.Ready + " a", "DEL " + w.keys.Ready, "LPUSH " + w.keys.Ready + ":low a", "DEL " + w.keys.Ready + ":low",
		"LPUSH " + own + " a", "DEL " + own,
		"LPUSH " + w.keys.Processing + "other a", "SADD " + w.keys.Members + " other", "FLUSHALL",
	} {
		if before := describe(s.driver); strings.HasPrefix(before, "0 0 ") {
			w.eventually("the counts are kept", func() bool {
				reads := callsOf(ctx, "llen", w.raw)
				return describe(s.driver) == before && callsOf(ctx, "llen", w.raw) == reads
			})
		}
		var words []any
		for word := range strings.FieldsSeq(change) {
			words = append(words, word)
		}
		if err := w.raw.Do(ctx, words...).Err(); err != nil {
			t.Fatal(err)
		}
		if got, want := describe(s.driver), describe(uncached); got != want {
			t.Errorf("after %s: %s, want %s", change, got, want)
		}
	}
}

func TestIdleWaitRenewsTheLease(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	s, _ := w.open(Options{Lease: time.Hour})
	expiry := func() float64 { return w.raw.ZScore(t.Context(), w.keys.Leases, s.leases.Current().ID).Val() }
	check := func(expected time.Duration) (lost bool) {
		pipe := w.raw.Pipeline()
		isLost := s.leases.CheckAfterWait(t.Context(), pipe, s.leases.Current(), expected)
		pipe.Exec(t.Context())
		return isLost()
	}
	w.raw.ZAdd(t.Context(), w.keys.Leases, z(1, s.leases.Current().ID))
	if check(time.Second) || expiry() != 1 {
		t.Error("a short wait has renewed or lost the lease")
	}
	if check(20*time.Minute) || expiry() == 1 {
		t.Error("a wait as long as the renewal interval has not renewed the lease")
	}
	w.raw.Del(t.Context(), w.keys.Leases)
	if !check(time.Second) || !check(20*time.Minute) {
		t.Error("the lost lease is not noticed")
	}
	w.raw.ScriptFlush(t.Context())
	if !check(20 * time.Minute) {
		t.Error("the lost lease is not noticed without the script")
	}
}

func TestWatchKeySavesReadsUntilTheKeyChanges(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	mayHaveChanged, stop := w.driver(Options{}).WatchKey("key")
	defer stop()
	if !mayHaveChanged(t.Context()) {
		t.Error("the first read is saved")
	}
	w.eventually("a read is saved", func() bool { return !mayHaveChanged(t.Context()) })
	start := time.Now()
	w.raw.Set(t.Context(), "key", 1, 0)
	w.eventually("the change is reported", func() bool { return mayHaveChanged(t.Context()) })
	if time.Since(start) > maxUnchanged/2 {
		t.Error("only the periodic read has found the change")
	}
}

func TestDeniedWatchIsNotRepeated(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	grant(t, w.raw, "app", "on", ">secret", "~*", "+@all", "-exists")
	w.url = as("app", w.server)
	mayHaveChanged, stop := w.driver(Options{}).WatchKey("key")
	defer stop()
	w.eventually("it is denied", func() bool { return mayHaveChanged(t.Context()) && len(w.raw.ACLLog(t.Context(), 1).Val()) == 1 })
	for range 20 {
		if !mayHaveChanged(t.Context()) {
			t.Fatal("a read is saved")
		}
	}
	if n := w.raw.ACLLog(t.Context(), 1).Val()[0].Count; n > 10 {
		t.Errorf("%d denials", n)
	}
}
