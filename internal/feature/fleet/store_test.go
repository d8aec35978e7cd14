package fleet

import (
	"errors"
	"log/slog"
	"maps"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/shared/supervision"
	"github.com/goconsumer/consumer/internal/state"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/sim"
	"github.com/goconsumer/consumer/internal/testenv/teststate"
)

func beat(t *testing.T, store *state.Store, id string) {
	t.Helper()
	testenv.Must(t, storeOn(store).writeHeartbeat(t.Context(), heartbeat{HostStatus: HostStatus{ID: id, Health: HealthOK}}))
}

// expectHosts takes "ID HEALTH" for each host.
func expectHosts(t *testing.T, store *state.Store, want ...string) roster {
	t.Helper()
	r, err := storeOn(store).readRoster(t.Context())
	testenv.Must(t, err)
	var got []string
	for _, h := range r.hosts {
		got = append(got, h.ID+" "+h.Health)
	}
	if !slices.Equal(got, want) {
		t.Errorf("the hosts are %q, want %q", got, want)
	}
	return r
}

func expectOverrides(t *testing.T, store *state.Store, known instructions, wantRestored int, want overrides) instructions {
	t.Helper()
	got, restored, err := storeOn(store).readInstructions(t.Context(), known.settings)
	testenv.Must(t, err)
	revision, err := storeOn(store).readRevision(t.Context())
	testenv.Must(t, err)
	if !maps.Equal(got.overrides, want) || restored != wantRestored || revision != got.revision {
		t.Errorf("got %v with %d restored at revision %s, want %v with %d at %s", got.overrides, restored, got.revision, want, wantRestored, revision)
	}
	return got
}

type overrides = map[string]supervision.Override

func TestHeartbeatsAndOverridesOnEveryBackend(t *testing.T) {
	t.Parallel()
	teststate.Each(t, func(t *testing.T, store *state.Store) {
		ctx := t.Context()
		expectHosts(t, store)
		beat(t, store, "a")
		beat(t, store, "b")
		beat(t, store, "a")
		expectHosts(t, store, "a ok", "b ok")
		_, err := storeOn(store).removeHeartbeat(ctx, "a")
		testenv.Must(t, err)
		expectHosts(t, store, "b ok")

		expectOverrides(t, store, instructions{}, 0, nil)
		testenv.Must(t, storeOn(store).writeSetting(ctx, settingPaused, "a:b", 1))
		testenv.Must(t, storeOn(store).writeSetting(ctx, settingConcurrency, "a:b", 10))
		testenv.Must(t, storeOn(store).writeSetting(ctx, settingPaused, "c", 1))
		expectOverrides(t, store, instructions{}, 0, overrides{"a:b": {Paused: true, Concurrency: 10}, "c": {Paused: true}})

		// After a loss of data, a host restores what it knows. A later resume wins over its pause.
		testenv.Must(t, storeOn(store).writeSetting(ctx, settingPaused, "c", 0))
		earlier := time.Now().Add(-time.Hour)
		known := instructions{settings: []setting{
			{name: settingPaused, process: "c", value: 1, changedAt: earlier},
			{name: settingPaused, process: "lost", value: 1, changedAt: earlier},
			{name: settingConcurrency, process: "lost", value: 3, changedAt: earlier},
		}}
		want := overrides{"a:b": {Paused: true, Concurrency: 10}, "lost": {Paused: true, Concurrency: 3}}
		expectOverrides(t, store, known, 2, want)
		expectOverrides(t, store, known, 0, want)
	})
}

func TestConcurrentHostsKeepEachOthersWrites(t *testing.T) {
	t.Parallel()
	teststate.Each(t, func(t *testing.T, store *state.Store) {
		var hosts sync.WaitGroup
		var listed []string
		want := overrides{}
		for i := range 4 {
			id := strconv.Itoa(i)
			listed, want[id] = append(listed, id+" ok"), supervision.Override{Concurrency: 5}
			hosts.Go(func() {
				for value := 1; value <= 5; value++ {
					beatErr := storeOn(store).writeHeartbeat(t.Context(), heartbeat{HostStatus: HostStatus{ID: id, Health: HealthOK}})
					err := errors.Join(beatErr, storeOn(store).writeSetting(t.Context(), settingConcurrency, id, value))
					if err != nil {
						t.Error(err)
					}
				}
			})
		}
		hosts.Wait()
		expectHosts(t, store, listed...)
		expectOverrides(t, store, instructions{}, 0, want)
	})
}

func TestOnlyOneOfConcurrentHostsRemovesAHeartbeat(t *testing.T) {
	t.Parallel()
	teststate.Each(t, func(t *testing.T, store *state.Store) {
		const rounds = 20
		var removals atomic.Int64
		for range rounds {
			beat(t, store, "crashed")
			var hosts sync.WaitGroup
			for range 4 {
				hosts.Go(func() {
					removed, err := storeOn(store).removeHeartbeat(t.Context(), "crashed")
					if err != nil {
						t.Error(err)
					}
					if removed {
						removals.Add(1)
					}
				})
			}
			hosts.Wait()
		}
		if removals.Load() != rounds {
			t.Errorf("%d heartbeats were removed %d times", rounds, removals.Load())
		}
	})
}

// onVirtualClock runs a test on the scripts and on the tables.
func onVirtualClock(t *testing.T, test func(*testing.T, *state.Store)) {
	for name, open := range map[string]func() *sim.Store{"scripts": sim.NewScriptStore, "tables": sim.NewTableStore} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { test(t, state.New(open(), slog.Default())) })
		})
	}
}

func TestSilentHostIsLostAndThenForgotten(t *testing.T) {
	onVirtualClock(t, func(t *testing.T, store *state.Store) {
		beat(t, store, "killed")
		for range 4 {
			time.Sleep(heartbeatInterval)
			beat(t, store, "alive")
		}
		if expectHosts(t, store, "alive ok", "killed lost").reconnecting() {
			t.Error("a reader would wait for a host that was lost while the store answered")
		}
		time.Sleep(hostRetention - time.Second)
		beat(t, store, "alive")
		expectHosts(t, store, "alive ok")
		if store.HasTables() {
			return
		}
		if stored, err := store.Run(t.Context(), hostsScript, state.Call{Key: hostsKey}); err != nil || len(stored) != 4 {
			t.Errorf("the store holds %q: %v", stored, err)
		}
	})
}

func TestReaderWaitsForHostsAfterAnOutage(t *testing.T) {
	onVirtualClock(t, func(t *testing.T, store *state.Store) {
		if !expectHosts(t, store).reconnecting() {
			t.Error("an empty store may have lost its hosts")
		}
		beat(t, store, "fast")
		beat(t, store, "slow")
		time.Sleep(time.Minute)
		beat(t, store, "fast")
		if !expectHosts(t, store, "fast ok", "slow lost").reconnecting() {
			t.Error("the slow host got no time to reconnect")
		}
		time.Sleep(reconnectTime)
		if expectHosts(t, store, "fast ok", "slow lost").reconnecting() {
			t.Error("the wait has no end")
		}
	})
}

func TestHostsAreBounded(t *testing.T) {
	onVirtualClock(t, func(t *testing.T, store *state.Store) {
		listed := func(id string) bool {
			r, err := storeOn(store).readRoster(t.Context())
			testenv.Must(t, err)
			if len(r.hosts) != maxHosts {
				t.Fatalf("%d hosts are listed", len(r.hosts))
			}
			return slices.ContainsFunc(r.hosts, func(h heartbeat) bool { return h.ID == id })
		}
		for i := range maxHosts {
			beat(t, store, strconv.Itoa(i))
		}
		beat(t, store, "new")
		if listed("new") {
			t.Error("a new host replaced a live one")
		}
		time.Sleep(lostAfter + time.Second)
		beat(t, store, "new")
		if !listed("new") {
			t.Error("a new host did not replace a lost one")
		}
	})
}

func TestSettingsAreBoundedAndResetsExpire(t *testing.T) {
	onVirtualClock(t, func(t *testing.T, store *state.Store) {
		ctx := t.Context()
		var full instructions
		for i := range maxSettings {
			full.settings = append(full.settings, setting{name: settingPaused, process: strconv.Itoa(i), changedAt: time.Now()})
		}
		expectOverrides(t, store, full, maxSettings, nil)
		if err := storeOn(store).writeSetting(ctx, settingPaused, "more", 1); !errors.Is(err, host.ErrInvalid) {
			t.Errorf("above the limit: %v", err)
		}
		testenv.Must(t, storeOn(store).writeSetting(ctx, settingConcurrency, "more", 0))
		testenv.Must(t, storeOn(store).writeSetting(ctx, settingPaused, "7", 1))
		time.Sleep(resetRetention + time.Second)
		testenv.Must(t, storeOn(store).writeSetting(ctx, settingPaused, "more", 1))
		if left := expectOverrides(t, store, full, 0, overrides{"7": {Paused: true}, "more": {Paused: true}}); len(left.settings) != 2 {
			t.Errorf("%d settings are left", len(left.settings))
		}
	})
}

func FuzzStoredValues(f *testing.F) {
	f.Add("paused:a", "17 1")
	f.Add("concurrency:a", "17 -3")
	f.Add("future:a", "17 99999999999999999999")
	f.Add("revision", `1000 {"id":"a","uptime_seconds":1e300}`)
	f.Fuzz(func(t *testing.T, field, stored string) {
		for _, o := range parseInstructions([]string{field, stored}).overrides {
			if o.Concurrency < 0 || o.Concurrency > MaxConcurrency || o == (supervision.Override{}) {
				t.Errorf("accepted %+v", o)
			}
		}
		now := time.UnixMilli(2000)
		if h, ok := parseHeartbeat(stored, now); ok && now.Sub(h.SeenAt) > lostAfter && h.Health != HealthLost {
			t.Errorf("an old heartbeat is %s", h.Health)
		}
	})
}
