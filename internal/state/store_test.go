package state_test

import (
	"crypto/rand"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/goconsumer/consumer/internal/state"
	"github.com/goconsumer/consumer/internal/testenv/teststate"
)

func TestStores(t *testing.T) {
	teststate.Each(t, func(t *testing.T, store *state.Store) {
		if err := store.Check(t.Context()); err != nil {
			t.Fatal(err)
		}
		for name, test := range map[string]func(*testing.T, *state.Store){
			"claims": testClaims, "expiry": testExpiry, "one winner": testOneWinner,
		} {
			t.Run(name, func(t *testing.T) { test(t, store) })
		}
	})
}

func testClaims(t *testing.T, store *state.Store) {
	a, b := state.Claim{Key: "k", Owner: "a", JobID: "first"}, state.Claim{Key: "k", Owner: "b", JobID: "second"}
	check := func(step string, finish []state.Claim, acquire []state.Claim, want ...state.Status) {
		t.Helper()
		if err := store.Finish(t.Context(), finish...); err != nil {
			t.Fatal(err)
		}
		if got, err := store.Acquire(t.Context(), time.Hour, acquire...); err != nil || !slices.Equal(got, want) {
			t.Fatalf("%s: got %v, %v; want %v", step, got, err, want)
		}
	}
	held := state.Status{Acquired: true}
	check("lease and renewal", nil, []state.Claim{a, b, a, {Key: "other"}}, held, state.Status{Holder: a.Owner}, held, held)
	check("release by another owner", []state.Claim{b}, []state.Claim{b}, state.Status{Holder: a.Owner})
	check("release", []state.Claim{a}, []state.Claim{b}, held)
	a.TTL = time.Hour
	check("success after losing the lease", []state.Claim{a, b}, []state.Claim{b}, state.Status{Done: true, JobID: "first"})
	b.TTL = time.Hour
	check("second success", []state.Claim{b}, []state.Claim{a}, state.Status{Done: true, JobID: "first"})
}

func testExpiry(t *testing.T, store *state.Store) {
	store.Acquire(t.Context(), time.Millisecond, state.Claim{Key: "leased", Owner: "crashed"})
	store.Finish(t.Context(), state.Claim{Key: "done", TTL: time.Millisecond})
	for deadline := time.Now().Add(time.Minute); ; time.Sleep(time.Millisecond) {
		got, err := store.Acquire(t.Context(), time.Hour, state.Claim{Key: "leased"}, state.Claim{Key: "done"})
		if err != nil || time.Now().After(deadline) {
			t.Fatal(got, err)
		}
		if got[0].Acquired && got[1].Acquired {
			return
		}
	}
}

func testOneWinner(t *testing.T, store *state.Store) {
	var winners atomic.Int32
	var group sync.WaitGroup
	for range 20 {
		group.Go(func() {
			if got, err := store.Acquire(t.Context(), time.Hour, state.Claim{Key: "race", Owner: rand.Text()}); err == nil && got[0].Acquired {
				winners.Add(1)
			}
		})
	}
	group.Wait()
	if winners.Load() != 1 {
		t.Errorf("%d owners hold one key", winners.Load())
	}
}
