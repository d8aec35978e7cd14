package state

import (
	"crypto/rand"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/goconsumer/consumer/internal/testenv/testredis"
	"github.com/goconsumer/consumer/transport/redis"
	"github.com/goconsumer/consumer/transport/redis/embedded"
)

func TestStores(t *testing.T) {
	for name, open := range map[string]func(*testing.T) Store{
		"memory":  func(*testing.T) Store { return NewMemory() },
		"redis":   func(t *testing.T) Store { return NewRedis(testredis.Start(t).Client(), "test") },
		"cluster": func(t *testing.T) Store { return NewRedis(testredis.StartCluster(t, false).Client(), "test") },
		"embedded": func(t *testing.T) Store {
			driver, err := embedded.New(redis.Options{})
			if err != nil {
				t.Fatal(err)
			}
			t.Cleanup(func() { driver.Close(t.Context()) })
			store := NewRedis(driver.NewClient(), "test")
			t.Cleanup(func() { store.Close() })
			return store
		},
	} {
		t.Run(name, func(t *testing.T) {
			store := open(t)
			for name, test := range map[string]func(*testing.T, Store){
				"claims": testClaims, "expiry": testExpiry, "one winner": testOneWinner, "advance": testAdvance, "reserve": testReserve,
			} {
				t.Run(name, func(t *testing.T) { test(t, store) })
			}
		})
	}
}

func testClaims(t *testing.T, store Store) {
	a, b := Claim{Key: "k", Owner: "a", JobID: "first"}, Claim{Key: "k", Owner: "b", JobID: "second"}
	check := func(step string, finish []Claim, acquire []Claim, want ...Status) {
		t.Helper()
		if err := store.Finish(t.Context(), finish...); err != nil {
			t.Fatal(err)
		}
		if got, err := store.Acquire(t.Context(), time.Hour, acquire...); err != nil || !slices.Equal(got, want) {
			t.Fatalf("%s: got %v, %v; want %v", step, got, err, want)
		}
	}
	held := Status{Acquired: true}
	check("lease and renewal", nil, []Claim{a, b, a, {Key: "other"}}, held, Status{}, held, held)
	check("release by another owner", []Claim{b}, []Claim{b}, Status{})
	check("release", []Claim{a}, []Claim{b}, held)
	a.TTL = time.Hour
	check("success after losing the lease", []Claim{a, b}, []Claim{b}, Status{Done: true, JobID: "first"})
	b.TTL = time.Hour
	check("second success", []Claim{b}, []Claim{a}, Status{Done: true, JobID: "first"})
}

func testExpiry(t *testing.T, store Store) {
	store.Acquire(t.Context(), time.Millisecond, Claim{Key: "leased", Owner: "crashed"})
	store.Finish(t.Context(), Claim{Key: "done", TTL: time.Millisecond})
	for deadline := time.Now().Add(time.Minute); ; time.Sleep(time.Millisecond) {
		got, err := store.Acquire(t.Context(), time.Hour, Claim{Key: "leased"}, Claim{Key: "done"})
		if err != nil || time.Now().After(deadline) {
			t.Fatal(got, err)
		}
		if got[0].Acquired && got[1].Acquired {
			return
		}
	}
}

func testOneWinner(t *testing.T, store Store) {
	var winners atomic.Int32
	var group sync.WaitGroup
	for range 20 {
		group.Go(func() {
			if got, err := store.Acquire(t.Context(), time.Hour, Claim{Key: "race", Owner: rand.Text()}); err == nil && got[0].Acquired {
				winners.Add(1)
			}
		})
	}
	if group.Wait(); winners.Load() != 1 {
		t.Errorf("%d owners hold one key", winners.Load())
	}
}

func testAdvance(t *testing.T, store Store) {
	for _, step := range [][2]int64{{0, 0}, {1800000000001, 1800000000001}, {9, 1800000000001}} {
		if got, err := store.Advance(t.Context(), "position", step[0]); err != nil || got != step[1] {
			t.Errorf("Advance(%d) = %d, %v", step[0], got, err)
		}
	}
}

func testReserve(t *testing.T, store Store) {
	const interval = 5 * time.Minute
	rate := Rate{Interval: interval, Tolerance: interval, MaxWait: interval}
	// Two start at once and one waits. The rest are spread out as far as the horizon.
	for i, want := range []time.Duration{0, 0, 1, 2, 3, 4, 5, 5, 5} {
		got, ok, err := store.Reserve(t.Context(), "rate", rate)
		if err != nil || ok != (i < 3) || got.Round(interval) != want*interval {
			t.Errorf("job %d: got %s, %t, %v; want %s", i, got, ok, err, want*interval)
		}
	}
}
