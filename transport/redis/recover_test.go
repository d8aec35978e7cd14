package redis

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"
	"time"

	goredis "github.com/redis/go-redis/v9"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/transport/redis/internal/broker"
	"github.com/goconsumer/consumer/transport/redis/internal/lease"
)

// abandon simulates a crash: it stops the source and leaves its keys in place.
func (w *fixture) abandon(s *source) {
	s.Receiver.Stop()
	s.maintenance.stop()
	s.renewal.stop()
	s.leases.MarkLost(s.leases.Current())
}

func TestRecoveryRequeuesInOrderAndCountsCrashes(t *testing.T) {
	testenv.Full(t)
	t.Parallel()
	w := newFixture(t)
	in := jobs(400)
	w.push(in...)
	for found := range 3 {
		s, n := w.open(quick)
		ds := w.receive(s, 1)
		ds = append(ds, w.receive(s, len(in)-1)...)
		if !slices.Equal(bodies(ds), texts(in)) {
			t.Fatalf("round %d: the order changed", found)
		}
		for _, d := range ds {
			if d.Found != (core.Count{N: found}) {
				t.Fatalf("round %d: found %+v", found, d.Found)
			}
		}
		if found > 0 {
			var total int
			for _, ev := range n.of(core.EventRedelivered) {
				total += ev.N
			}
			if total != len(in) {
				t.Fatalf("events report %d jobs", total)
			}
		}
		if found < 2 {
			w.abandon(s)
			continue
		}
		w.settleAll(s, core.VerdictDone, ds...)
		w.eventually("the crashed consumers are unregistered", func() bool {
			n, err := w.raw.SCard(t.Context(), w.keys.Members).Result()
			return err == nil && n == 1
		})
		w.close(s)
		w.wantKeys()
	}
}

func TestRecoveryRequeuesThousandsInOneCall(t *testing.T) {
	t.Parallel()
	w := newLeveled(t)
	leases := lease.NewManager(&broker.Queue{Pool: w.driver(quick).pool, Keys: w.keys}, nil, quick.Lease, quick.Block)
	in := make([]any, 4800)
	for i := range in {
		in[i] = job(fmt.Sprintf("j%05d", i))
		if i%3 == 0 {
			in[i] = strings.Replace(in[i].(string), `"meta":{}`, `"meta":{"priority":"high"}`, 1)
		}
	}
	for part := range slices.Chunk(in, 1000) {
		w.raw.LPush(t.Context(), w.keys.Processing+"orphan", part...)
	}
	began := time.Now()
	moved, left, err := leases.Requeue(t.Context(), "orphan", lease.Crashed, math.MaxInt64)
	if err != nil || moved != len(in) || left != 0 {
		t.Fatalf("moved %d, left %d, %v", moved, left, err)
	}
	t.Logf("%d jobs in %s", moved, time.Since(began))
	for _, list := range []string{w.keys.Ready, w.keys.Ready + ":high"} {
		got := w.list(list)
		if !slices.IsSorted(got) || len(got) == 0 {
			t.Errorf("%s: %d jobs, not in their order", list, len(got))
		}
	}
}

func TestCrashCountFollowsTheJob(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	w.push(jobs(4)...)
	first, _ := w.open(quick)
	w.receive(first, 4)
	w.abandon(first)

	s, _ := w.open(quick)
	ds := w.receive(s, 4)
	for i, d := range ds {
		if d.Found.N != 1 {
			t.Fatalf("job %d: found %d times", i, d.Found.N)
		}
	}
	counted, err := s.Isolate(t.Context(), ds[0], []byte("counted"))
	if err != nil || counted.Found.N != 1 {
		t.Fatalf("isolate: %+v, %v", counted, err)
	}
	errs := w.settle(s,
		core.Settlement{D: counted, Verdict: core.VerdictRelease, Next: []byte("original")},
		core.Settlement{D: ds[1], Verdict: core.VerdictRelease},
		core.Settlement{D: ds[2], Verdict: core.VerdictRetry, Next: ds[2].Body},
		core.Settlement{D: ds[3], Verdict: core.VerdictDone})
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
	found := map[string]int{}
	for _, d := range w.receive(s, 3) {
		found[string(d.Body)] = d.Found.N
	}
	if found["original"] != 1 || found[string(ds[1].Body)] != 1 || found[string(ds[2].Body)] != 0 {
		t.Fatalf("crash counts: %v", found)
	}
	if n := w.raw.HLen(t.Context(), w.keys.Crashes).Val(); n != 2 {
		t.Fatalf("%d crash counts are kept", n)
	}
}

func TestBLMOVEDeliversTheCrashCount(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	w.push(job("a"))
	dead, _ := w.open(quick)
	w.receive(dead, 1)
	s, _ := w.open(Options{Lease: time.Second, Sweep: 300 * time.Millisecond, Block: 5 * time.Second})
	got := make(chan []*core.Delivery)
	go func() {
		ds, _ := s.Receive(t.Context(), 1)
		got <- ds
	}()
	w.abandon(dead)
	if ds := <-got; len(ds) != 1 || ds[0].Found.N != 1 {
		t.Fatalf("got %+v", ds)
	}
}

func TestAConsumerSettlesOnlyWhileItOwnsItsLease(t *testing.T) {
	t.Parallel()
	t.Run("late but not recovered: it renews and goes on", func(t *testing.T) {
		t.Parallel()
		w := newFixture(t)
		s, n := w.open(quick)
		w.push(jobs(2)...)
		ds := w.receive(s, 2)
		// The lease has expired, but its entry still exists.
		w.raw.ZAdd(t.Context(), w.keys.Leases, z(1, s.leases.Current().ID))
		if err := s.leases.Renew(t.Context()); err != nil {
			t.Fatal(err)
		}
		w.settleAll(s, core.VerdictDone, ds...)
		if len(n.of(core.EventRedelivered)) != 0 || s.leases.Current().IsLost() {
			t.Fatal("it lost its lease")
		}
	})
	t.Run("late and reclaiming: it does not recover itself", func(t *testing.T) {
		t.Parallel()
		w := newFixture(t)
		s, _ := w.open(Options{Lease: time.Hour, Sweep: time.Hour})
		w.push(jobs(2)...)
		ds := w.receive(s, 2)
		w.raw.ZAdd(t.Context(), w.keys.Leases, z(1, s.leases.Current().ID))
		_, err := s.leases.Scan(t.Context(), lease.Cursor{})
		err = errors.Join(s.leases.Reclaim(t.Context()), err)
		if err != nil {
			t.Fatal(err)
		}
		w.settleAll(s, core.VerdictDone, ds...)
	})
	t.Run("recovered: its late results change nothing", func(t *testing.T) {
		t.Parallel()
		w := newFixture(t)
		s1, _ := w.open(Options{Lease: time.Hour, Sweep: time.Hour}) // renews, and notices, far too late
		w.push(jobs(3)...)
		old := w.receive(s1, 3)
		name := s1.leases.Current().ID
		w.raw.ZAdd(t.Context(), w.keys.Leases, z(1, name))
		s2, n := w.open(quick)
		again := w.receive(s2, 3)
		w.eventually("the recovery is reported", func() bool { return len(n.of(core.EventRedelivered)) > 0 })
		if ev := n.of(core.EventRedelivered); len(ev) != 1 || ev[0].N != 3 || ev[0].Reason != name || ev[0].Cause != "orphan" {
			t.Fatalf("events: %+v", ev)
		}
		errs := w.settle(s1,
			core.Settlement{D: old[0], Verdict: core.VerdictDone},
			core.Settlement{D: old[1], Verdict: core.VerdictRetry, Next: []byte("late")},
			core.Settlement{D: old[2], Verdict: core.VerdictDead, Dead: deadRecord(t, old[2])})
		for i, err := range errs {
			if !errors.Is(err, core.ErrStale) {
				t.Errorf("late result %d: %v", i, err)
			}
		}
		select {
		case <-old[0].Lost:
		default:
			t.Error("Lost is not closed")
		}
		if got := w.list(s2.leases.Current().Processing); len(got) != 3 || len(w.list(w.keys.Ready)) != 0 || len(w.list(w.keys.Dead)) != 0 {
			t.Fatalf("the late results changed something: %q", got)
		}
		// It continues under a new id.
		w.settleAll(s2, core.VerdictDone, again...)
		w.push(job("next"))
		s2.Receiver.Stop()
		ds := w.receive(s1, 1)
		if s1.leases.Current().ID == name {
			t.Fatal("it kept its id")
		}
		w.settleAll(s1, core.VerdictDone, ds...)
	})
	t.Run("a consumer that has only just begun", func(t *testing.T) {
		t.Parallel()
		w := newFixture(t)
		w.push(job("a"))
		s1, _ := w.open(quick)
		ds := w.receive(s1, 1) // its first pop, before any renewal
		s3, n := w.open(quick)
		if err := s3.leases.Reclaim(t.Context()); err != nil {
			t.Fatal(err)
		}
		if len(n.of(core.EventRedelivered)) != 0 {
			t.Fatal("the new consumer was recovered")
		}
		w.settleAll(s1, core.VerdictDone, ds...)
	})
	t.Run("a late BLMOVE under an old id is recovered", func(t *testing.T) {
		t.Parallel()
		w := newFixture(t)
		s, _ := w.open(quick)
		// A process that was suspended between its lease check and its BLMOVE.
		w.raw.SAdd(t.Context(), w.keys.Members, "slept")
		w.push(job("a"))
		if err := w.raw.LMove(t.Context(), w.keys.Ready, w.keys.Processing+"slept", "RIGHT", "LEFT").Err(); err != nil {
			t.Fatal(err)
		}
		w.settleAll(s, core.VerdictDone, w.receive(s, 1)...)
	})
}

func TestOrphansWithoutALeaseAreRecovered(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	w.raw.LPush(t.Context(), w.keys.Processing+"orphan", jobs(5)...)
	w.raw.SAdd(t.Context(), w.keys.Members, "orphan")
	w.push(job("live1"), job("live2"))
	live, _ := w.open(Options{Sweep: time.Hour})
	// The reclaim at the start may be first: take only the two.
	var held []*core.Delivery
	for _, d := range w.receive(live, 7) {
		if contains(string(d.Body), "live") {
			held = append(held, d)
		} else {
			w.settleAll(live, core.VerdictRelease, d)
		}
	}
	w.raw.ConfigResetStat(t.Context())
	s, n := w.open(quick)
	ds := w.receive(s, 5)
	got := bodies(ds)
	slices.Sort(got)
	if !slices.Equal(got, texts(jobs(5))) {
		t.Fatalf("recovered %q", got)
	}
	w.settleAll(s, core.VerdictDone, ds...)
	if len(w.list(live.leases.Current().Processing)) != 2 {
		t.Fatal("the live consumer's list was touched")
	}
	w.settleAll(live, core.VerdictDone, held...)
	if ev := n.of(core.EventRedelivered); len(ev) > 1 || (len(ev) == 1 && ev[0].Reason != "orphan") {
		t.Fatalf("events: %+v", ev)
	}
	if stats := w.raw.Info(t.Context(), "commandstats").Val(); contains(stats, "cmdstat_keys") {
		t.Fatal("KEYS was used")
	}
}

func TestConcurrentReclaimsRecoverOnce(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	w.raw.LPush(t.Context(), w.keys.Processing+"orphan", jobs(2000)...)
	w.raw.SAdd(t.Context(), w.keys.Members, "orphan")
	s1, _ := w.open(quick)
	s2, _ := w.open(quick)
	errs := make(chan error)
	for _, s := range []*source{s1, s2} {
		go func() { errs <- s.leases.Reclaim(t.Context()) }()
	}
	if err := errors.Join(<-errs, <-errs); err != nil {
		t.Fatal(err)
	}
	w.eventually("all are recovered", func() bool { return len(w.list(w.keys.Ready)) == 2000 })
	if got := w.list(w.keys.Ready); !slices.Equal(got, texts(jobs(2000))) {
		t.Fatal("the order changed")
	}
}

func TestCloseKeepsTheIDAfterAnAbandonedBLMOVE(t *testing.T) {
	testenv.Full(t)
	t.Parallel()
	w := newFixture(t)
	p := w.proxied()
	s, _ := w.open(Options{Lease: time.Second, Sweep: 200 * time.Millisecond})
	ctx, cancel := context.WithCancel(t.Context())
	returned := make(chan struct{})
	go func() {
		s.Receive(ctx, 1)
		close(returned)
	}()
	w.blocked(1)
	p.Stall(0) // CLIENT UNBLOCK does not arrive
	cancel()
	<-returned
	id := s.leases.Current().ID
	p.Resume(0)
	w.close(s)
	if n := w.raw.ZScore(t.Context(), w.keys.Recovered, id).Val(); n == 0 {
		t.Fatal("the id was unregistered at once")
	}
	next, _ := w.open(quick)
	w.eventually("the id is unregistered later", func() bool {
		return !w.raw.SIsMember(t.Context(), w.keys.Members, id).Val()
	})
	w.close(next)
	w.wantKeys()
}

func TestOrphanScanRunsOnce(t *testing.T) {
	testenv.Full(t)
	t.Parallel()
	const others = 30_000
	w := newFixture(t)
	pipe := w.raw.Pipeline()
	for i := range others {
		pipe.Set(t.Context(), fmt.Sprintf("other:%d", i), i, 0)
	}
	if _, err := pipe.Exec(t.Context()); err != nil {
		t.Fatal(err)
	}
	w.raw.LPush(t.Context(), w.keys.Processing+"orphan", jobs(5)...)
	w.raw.ConfigResetStat(t.Context())
	s, _ := w.open(quick)
	w.settleAll(s, core.VerdictDone, w.receive(s, 5)...)
	reclaims := func() int { return calls(t, w.raw, "smembers") }
	w.eventually("three more reclaims", func() bool { return reclaims() > 4 })
	if n := calls(t, w.raw, "scan"); n == 0 || n > others/lease.ScanCount+10 {
		t.Errorf("%d calls of SCAN for %d keys", n, others)
	}
	if n := calls(t, w.raw, "keys"); n > 0 {
		t.Errorf("%d calls of KEYS", n)
	}
}

func TestOrphanScanResumesFromItsCursor(t *testing.T) {
	testenv.Full(t)
	t.Parallel()
	w := newFixture(t, "--enable-debug-command", "local")
	if err := w.raw.WithTimeout(time.Minute).Do(t.Context(), "DEBUG", "POPULATE", 2*lease.ScanCalls*lease.ScanCount).Err(); err != nil {
		t.Fatal(err)
	}
	const orphans = 50 // not all of them are among the first keys
	for i := range orphans {
		w.raw.LPush(t.Context(), fmt.Sprint(w.keys.Processing, "orphan", i), job(fmt.Sprint(i)))
	}
	s, _ := w.open(quick)
	w.settleAll(s, core.VerdictDone, w.receive(s, orphans)...)
}

func TestRenewedLeasesAreNotListedAgainButAMissingOneIsNoticed(t *testing.T) {
	testenv.Full(t)
	t.Parallel()
	w := newFixture(t)
	renew := func(id string, lease time.Duration) {
		w.raw.ZAdd(t.Context(), w.keys.Leases, goredis.Z{Member: id, Score: float64(time.Now().Add(lease).UnixMilli())})
	}
	w.raw.SAdd(t.Context(), w.keys.Members, "forgotten")
	w.raw.LPush(t.Context(), w.keys.Processing+"forgotten", jobs(1)...)
	renew("forgotten", time.Hour)
	renew("renewing", time.Second)
	s, _ := w.open(quick)
	lists, listedAt := 0, time.Now()
	w.eventually("two leases pass without a list of the consumers", func() bool {
		renew("renewing", time.Second)
		if n := calls(t, w.raw, "smembers"); n != lists {
			lists, listedAt = n, time.Now()
		}
		return time.Since(listedAt) > 2*time.Second
	})
	w.raw.ZRem(t.Context(), w.keys.Leases, "forgotten")
	w.eventually("its jobs are requeued", func() bool {
		renew("renewing", time.Second)
		return w.raw.Exists(t.Context(), w.keys.Processing+"forgotten").Val() == 0
	})
	w.settleAll(s, core.VerdictDone, w.receive(s, 1)...)
}

// calls is how often the server ran a command since its statistics were reset.
func calls(t *testing.T, raw *goredis.Client, command string) (n int) {
	t.Helper()
	_, after, _ := strings.Cut(raw.Info(t.Context(), "commandstats").Val(), "cmdstat_"+command+":calls=")
	fmt.Sscanf(after, "%d", &n)
	return n
}

func TestUnregisteredListsAreRecoveredAtStart(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	live, _ := w.open(quick)
	w.push(job("live"))
	held := w.receive(live, 1)
	w.raw.LPush(t.Context(), w.keys.Processing+"orphan", jobs(5)...)
	w.raw.LPush(t.Context(), newKeys(core.Binding{Queue: "other"}, Options{}.withDefaults()).Processing+"orphan", job("other"))
	s, _ := w.open(quick)
	ds := w.receive(s, 5)
	got := bodies(ds)
	slices.Sort(got)
	if !slices.Equal(got, texts(jobs(5))) {
		t.Fatalf("recovered %q", got)
	}
	w.settleAll(s, core.VerdictDone, ds...)
	w.settleAll(live, core.VerdictDone, held...)
}

func TestRecoveryAfterBookkeepingKeysAreDeleted(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	s, _ := w.open(quick)
	w.push(jobs(5)...)
	lost := w.receive(s, 5)
	w.raw.Del(t.Context(), w.keys.Leases, w.keys.Members)
	again := w.receive(s, 5)
	got := bodies(again)
	slices.Sort(got)
	if !slices.Equal(got, texts(jobs(5))) {
		t.Fatalf("got %q", got)
	}
	select {
	case <-lost[0].Lost:
	default:
		t.Error("the old deliveries still count as ours")
	}
	w.settleAll(s, core.VerdictDone, again...)
}

func TestAJobThatIsLeftUnsettledReturnsWithItsProgress(t *testing.T) {
	t.Parallel()
	for name, change := range map[string]func(*core.Binding){"plain": func(*core.Binding) {}, "keyed": fair} {
		t.Run(name, func(t *testing.T) {
			w := newFixture(t)
			w.publishKeyed(change, "saves-1", "doubts-1", "plain-1", "ends-1")
			s, _ := w.open(quick, change)
			saved := strings.Replace(keyedJob("saves-1"), `"meta":{`, `"meta":{"checkpoint":7,`, 1)
			for _, d := range w.receive(s, 4) {
				keeper := d.Native.(core.ProgressKeeper)
				switch string(d.Body) {
				case keyedJob("saves-1"):
					keeper.KeepProgress(func() []byte { return []byte(saved) })
				case keyedJob("doubts-1"):
					keeper.KeepProgress(func() []byte { return nil })
				case keyedJob("ends-1"):
					keeper.KeepProgress(func() []byte {
						t.Error("a settled job is asked for its progress")
						return nil
					})
					w.settleAll(s, core.VerdictDone, d)
				}
			}
			w.close(s)

			next, _ := w.open(quick, change)
			var bodies []string
			for _, d := range w.receive(next, 3) {
				bodies = append(bodies, string(d.Body))
				if d.Found.N != 0 {
					t.Errorf("%s has %d crashes", d.Body, d.Found.N)
				}
			}
			slices.Sort(bodies)
			if want := []string{keyedJob("doubts-1"), keyedJob("plain-1"), saved}; !slices.Equal(bodies, want) {
				t.Errorf("the jobs return as %q, want %q", bodies, want)
			}
		})
	}
}
