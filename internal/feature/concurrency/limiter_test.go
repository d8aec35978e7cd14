package concurrency

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/state"
	"github.com/goconsumer/consumer/internal/state/keeper"
	"github.com/goconsumer/consumer/internal/state/writer"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/sim"
)

// callsDuring returns the calls of a host in the next d, without its checks of the store's health.
func (n *node) callsDuring(d time.Duration) int64 {
	var count atomic.Int64
	n.store.Intercept(func(_ context.Context, calls []state.Call, apply func() error) error {
		if strings.HasPrefix(calls[0].Key, keyPrefix("play")) {
			count.Add(1)
		}
		return apply()
	})
	time.Sleep(d)
	return count.Load()
}

func busiestOf(t *testing.T, s *sim.Service) ([]KeyUsage, error) {
	return sim.Part[*Feature](s).Busiest(t.Context(), s.Config().Process("play"), "")
}

func TestProcessWithoutALimitNeverUsesTheStore(t *testing.T) {
	simulate(t, func(t *testing.T, f *fleet) {
		n := f.start(1, "concurrency: 4")
		f.push(4, "a", time.Minute)
		f.wantStarted(time.Second, "a", 4)
		_, err := busiestOf(t, n.Service)
		if !errors.Is(err, errors.ErrUnsupported) || f.storeCalls() > 0 {
			t.Errorf("listing the process gives %v, after %d calls", err, f.storeCalls())
		}
	})
}

func TestClientCannotListAStoreInTheMemoryOfAHost(t *testing.T) {
	simulate(t, func(t *testing.T, f *fleet) {
		f.start(1, byTenant(1))
		client := f.OpenForTest(sim.Program{Role: host.RoleClient, Edit: func(cfg *config.Config) { cfg.State.Transport = "" }})
		_, err := busiestOf(t, client)
		if err == nil || !strings.Contains(err.Error(), "memory of the host") {
			t.Errorf("got %v", err)
		}
	})
}

func TestRunningJobCostsOneReportASecondAndItsRenewals(t *testing.T) {
	for settings, want := range map[string]int64{byTenant(1): 12, "concurrency_limit: {limit: 1}": 2} {
		t.Run(settings, func(t *testing.T) {
			simulate(t, func(t *testing.T, f *fleet) {
				n := f.start(1, settings)
				f.push(1, "a", time.Minute)
				time.Sleep(1100 * ms)
				calls := n.callsDuring(10 * time.Second)
				if calls > want {
					t.Errorf("%d calls in 10 s, want at most %d", calls, want)
				}
			})
		})
	}
}

func TestFullKeyIsAskedForOnlyAtIntervals(t *testing.T) {
	simulate(t, func(t *testing.T, f *fleet) {
		n := f.start(1, "concurrency_limit: {limit: 1}")
		f.push(2, "a", time.Minute)
		time.Sleep(5 * time.Second)
		calls := n.callsDuring(10 * maxPoll)
		if calls > 12 {
			t.Errorf("%d calls in ten intervals", calls)
		}
	})
}

func TestFreedPermitGoesToAWaitingJobOfTheSameHostAtOnce(t *testing.T) {
	simulate(t, func(_ *testing.T, f *fleet) {
		f.start(1, "concurrency_limit: {limit: 1}")
		f.push(2, "a", 10*time.Second)
		f.wantStarted(10*time.Second+5*ms, "a", 2)
	})
}

func TestHostThatStopsWaitingWithdrawsItsClaim(t *testing.T) {
	simulate(t, func(t *testing.T, f *fleet) {
		first := f.start(1, "concurrency: 1, concurrency_limit: {limit: 1}")
		f.push(1, "a", time.Minute)
		time.Sleep(time.Second)
		testenv.Must(t, first.Manager().Pause(t.Context(), "play"))
		second := f.start(1, "concurrency_limit: {limit: 1}")
		f.push(1, "a", 0)
		time.Sleep(time.Second)
		second.Stop()
		all, err := busiestOf(t, first.Service)
		testenv.Must(t, err)
		if all[0] != (KeyUsage{Hash: state.Hash(""), Running: 1}) {
			t.Errorf("got %+v", all)
		}
	})
}

func TestHostIsNotReadyUntilTheStoreIsBack(t *testing.T) {
	simulate(t, func(t *testing.T, f *fleet) {
		n := f.start(1, byTenant(1))
		n.store.Down.Store(true)
		f.push(1, "a", 0)
		time.Sleep(time.Second)
		for range 50 {
			time.Sleep(100 * ms)
			if n.Manager().Status()[0].Ready {
				t.Fatal("the host is ready")
			}
		}
		n.store.Down.Store(false)
		f.wantStarted(2*time.Second, "a", 1)
	})
}

// tick is the time after which a failed call is repeated.
const tick = keeper.Retry

// withLimiter gives test a limiter without an engine that has one permit of the key k.
func withLimiter(t *testing.T, test func(t *testing.T, l *limiter, k *key, store *sim.Store)) {
	t.Parallel()
	sim.Run(t, func(t *testing.T, w *sim.World) {
		background := writer.New()
		defer background.Close(t.Context())
		l := newLimiter(storeOn(state.New(w.State, slog.New(slog.DiscardHandler))), "p", config.ConcurrencyLimit{Limit: 1, By: "type"}, background)
		l.wake = func(string) {}
		l.mu.Lock()
		k := l.keyLocked("a")
		k.waiting = 1
		l.mu.Unlock()
		testenv.Must(t, l.sync(t.Context(), []*request{{key: k, want: []*permit{{}}}}))
		test(t, l, k, w.State)
	})
}

func (l *limiter) locked(f func()) {
	l.mu.Lock()
	defer l.mu.Unlock()
	f()
}

func TestFreeingIsRepeatedAfterAFailedCall(t *testing.T) {
	withLimiter(t, func(t *testing.T, l *limiter, k *key, store *sim.Store) {
		store.Down.Store(true)
		l.locked(func() { l.freeLocked(k) })
		sim.Advance(time.Second)
		store.Down.Store(false)
		sim.Advance(tick)
		if left := store.Snapshot(); strings.Contains(left[k.name], l.id) {
			t.Errorf("the store still has %v", left)
		}
	})
}

func TestChangesDuringAnOutageWaitForTheNextTick(t *testing.T) {
	withLimiter(t, func(t *testing.T, l *limiter, k *key, store *sim.Store) {
		store.Down.Store(true)
		l.locked(func() { k.running = 100 })
		before := store.Calls.Load()
		for range 20 {
			l.locked(func() { l.freeLocked(k) })
			sim.Advance(2 * flushDelay)
		}
		if calls := store.Calls.Load() - before; calls != 1 {
			t.Errorf("%d calls", calls)
		}
	})
}

func TestPermitsThatAreFreedJustAfterACallWaitForTheNextAdmission(t *testing.T) {
	withLimiter(t, func(t *testing.T, l *limiter, k *key, store *sim.Store) {
		l.locked(func() { k.running = 100 })
		before := store.Calls.Load()
		const admissions = 20
		for range admissions {
			testenv.Must(t, l.sync(t.Context(), []*request{{key: k}}))
			l.locked(func() { l.freeLocked(k) })
			sim.Advance(flushDelay * 3 / 4)
		}
		if calls := store.Calls.Load() - before; calls != admissions {
			t.Errorf("%d calls for %d admissions", calls, admissions)
		}
	})
}

func TestEmptyAdmissionChecksTheStore(t *testing.T) {
	withLimiter(t, func(t *testing.T, l *limiter, _ *key, store *sim.Store) {
		store.Down.Store(true)
		if err := l.admit(t.Context(), nil); !errors.Is(err, core.ErrUnavailable) {
			t.Errorf("got %v", err)
		}
	})
}

func TestPostponedJobsReturnOneRunApartExceptThoseThatHaveWaitedLong(t *testing.T) {
	withLimiter(t, func(t *testing.T, l *limiter, k *key, store *sim.Store) {
		l.locked(func() { k.waiting, k.ended, k.endedCost = 3, 2, 2400*ms })
		recent := &core.Ticket{Value: &permit{key: k, since: time.Now()}}
		tickets := []*core.Ticket{{Value: &permit{key: k, since: time.Now().Add(-longWait)}}, recent, recent}
		want := []time.Duration{shortDelay, 600 * ms, 1600 * ms} // a fifth faster than runs of 1.2 s
		delays := l.postpone(t.Context(), tickets)
		if !slices.Equal(delays, want) {
			t.Errorf("got %v, want %v", delays, want)
		}
		store.Down.Store(true)
		delays = l.postpone(t.Context(), tickets)
		if delays != nil {
			t.Errorf("without the store: got %v", delays)
		}
	})
}

func TestJobThatMustWaitForAnotherFeatureReturnsItsPermit(t *testing.T) {
	withLimiter(t, func(t *testing.T, l *limiter, k *key, store *sim.Store) {
		tickets := []*core.Ticket{{Value: &permit{key: k, held: true}}}
		l.release(t.Context(), tickets)
		sim.Advance(tick)
		if left := store.Snapshot(); strings.Contains(left[k.name], l.id) {
			t.Errorf("the store still has %v", left)
		}
		testenv.Must(t, l.recheck(t.Context(), tickets)) // it has no permit that could have lapsed
	})
}
