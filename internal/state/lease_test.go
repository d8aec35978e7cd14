package state_test

import (
	"context"
	"log/slog"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/goconsumer/consumer/internal/state"
	"github.com/goconsumer/consumer/internal/state/table"
)

// renewalLatency is the time that a call takes to reach a distantDB, unless its context has another.
const renewalLatency = 100 * time.Millisecond

type latencyKey struct{}

type distantDB struct{ table.DB }

func (d distantDB) Transact(ctx context.Context, rules func(*table.Tx)) error {
	latency, given := ctx.Value(latencyKey{}).(time.Duration)
	if !given {
		latency = renewalLatency
	}
	time.Sleep(latency)
	return d.DB.Transact(ctx, rules)
}

func TestRenewalKeepsTheOutcomeOfALeaseThatEndsMeanwhile(t *testing.T) {
	lease := state.Claim{Key: "k", Owner: "first"}
	done := state.Claim{Key: "k", Owner: "first", JobID: "a", TTL: time.Hour}
	handover := state.Claim{Key: "k", Owner: "next", From: "first"}
	for name, c := range map[string]struct {
		end  func(context.Context, *state.Store)
		want state.Status
	}{
		"success":                  {func(ctx context.Context, s *state.Store) { s.Leases.Commit(ctx, done) }, state.Status{Done: true, JobID: "a"}},
		"failure beside successes": {func(ctx context.Context, s *state.Store) { s.Leases.Commit(ctx, lease) }, state.Status{Acquired: true}},
		"release":                  {func(ctx context.Context, s *state.Store) { s.Leases.Release(ctx, lease) }, state.Status{Acquired: true}},
		"abandoned":                {func(_ context.Context, s *state.Store) { s.Leases.Abandon(lease) }, state.Status{Holder: lease.Owner}},
		"handover": {func(ctx context.Context, s *state.Store) {
			s.Leases.ReleaseWith([]state.Claim{lease}, func() error { return s.Transfer(ctx, state.LeaseTime, handover) })
		}, state.Status{Holder: "next"}},
	} {
		for order, latency := range map[string]time.Duration{"before the renewal": 0, "after the renewal": 5 * renewalLatency} {
			t.Run(name+" arrives "+order, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					got := rivalAfter(t, lease, func(s *state.Store) { c.end(context.WithValue(t.Context(), latencyKey{}, latency), s) })
					if got != c.want {
						t.Errorf("another host gets %+v, want %+v", got, c.want)
					}
				})
			})
		}
	}
}

// rivalAfter calls end while the first renewal of a lease is under way. Another host asks for the key
// from then on, for a second or until it gets the key. The result is its last answer.
func rivalAfter(t *testing.T, lease state.Claim, end func(*state.Store)) state.Status {
	db, log := new(table.Memory), slog.New(slog.DiscardHandler)
	store := state.New(state.OnTables(distantDB{db}), log)
	defer store.Close(t.Context())
	_, err := store.Leases.Hold(t.Context(), lease)
	if err != nil {
		t.Fatal(err)
	}
	time.Sleep(state.LeaseTime/3 + renewalLatency/2)
	var ending sync.WaitGroup
	ending.Go(func() { end(store) })
	defer ending.Wait()

	rival := state.New(state.OnTables(db), log)
	var status state.Status
	for deadline := time.Now().Add(time.Second); time.Now().Before(deadline) && !status.Acquired; {
		time.Sleep(renewalLatency * 3 / 4)
		statuses, err := rival.Acquire(t.Context(), time.Hour, state.Claim{Key: lease.Key, Owner: "rival"})
		if err != nil {
			t.Fatal(err)
		}
		status = statuses[0]
	}
	return status
}
