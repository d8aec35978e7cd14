package state_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/goconsumer/consumer/internal/pgsql"
	"github.com/goconsumer/consumer/internal/pgsql/pgxdb"
	"github.com/goconsumer/consumer/internal/state"
	"github.com/goconsumer/consumer/internal/state/storehealth"
	"github.com/goconsumer/consumer/internal/state/table"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/testsql"
)

func storeOnPostgres(t *testing.T) (*state.Store, pgsql.DB) {
	db := testsql.Start(t, testsql.PostgresKinds[0]).Tables(t)
	store := state.New(state.OnTables(table.Postgres{DB: db}), slog.New(slog.DiscardHandler))
	t.Cleanup(func() { store.Close(context.Background()) })
	return store, db
}

func TestALockedRowHoldsBackNoOtherRenewal(t *testing.T) {
	t.Parallel()
	store, db := storeOnPostgres(t)
	ctx := state.WithExtraTime(t.Context(), time.Minute)
	claims := []state.Claim{{Key: "a", Owner: "1"}, {Key: "locked", Owner: "2"}, {Key: "y", Owner: "3"}, {Key: "z", Owner: "4"}}
	_, err := store.Acquire(ctx, time.Hour, claims...)
	testenv.Must(t, err)
	locker := pgsql.Begin(db)
	defer locker.Close()
	locker.AllowSilence(time.Minute)
	testenv.Must(t, locker.Send(ctx, pgsql.Exec("SELECT FROM {schema}.consumer_keys WHERE key = 'locked' FOR UPDATE")))

	renewed := map[string]bool{}
	renew := func(ctx context.Context, part []state.Claim) error {
		if _, isDown := store.Outage(); isDown {
			t.Error("the lock counts as an outage")
		}
		isWaiting := !pgsql.IsUrgent(ctx)
		if isWaiting && len(part) > 1 {
			return errors.New("a slow machine has used up the time for halving")
		}
		if isWaiting {
			locker.Close()
		}
		_, err := store.Acquire(ctx, time.Hour, part...)
		for _, c := range part {
			renewed[c.Key] = err == nil
		}
		return err
	}
	tries := 0
	testenv.Must(t, storehealth.Retry(ctx, func() error {
		tries++
		return state.RenewBatch(state.ForRenewal(ctx), claims, renew)
	}, func() bool { return tries == 5 }))
	if fmt.Sprint(renewed) != "map[a:true locked:true y:true z:true]" {
		t.Errorf("renewed: %v", renewed)
	}
}

// crowdedDB has a connection only for renewals while it is full.
type crowdedDB struct {
	table.Memory
	isFull atomic.Bool
}

func (d *crowdedDB) Transact(ctx context.Context, rules func(*table.Tx)) error {
	if d.isFull.Load() && !pgsql.IsUrgent(ctx) {
		<-ctx.Done()
		return ctx.Err()
	}
	return d.Memory.Transact(ctx, rules)
}

func TestARenewalDoesNotQueueBehindWrites(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		db := new(crowdedDB)
		store := state.New(state.OnTables(db), slog.New(slog.DiscardHandler))
		defer store.Close(t.Context())
		_, err := store.Leases.Hold(t.Context(), state.Claim{Key: "k", Owner: "first"})
		testenv.Must(t, err)
		db.isFull.Store(true)
		store.Leases.FinishLater(state.Claim{Key: "other", TTL: time.Hour})
		time.Sleep(4 * state.LeaseTime)
		db.isFull.Store(false)
		statuses, err := store.Acquire(t.Context(), time.Hour, state.Claim{Key: "k", Owner: "rival"})
		if err != nil || statuses[0].Holder != "first" {
			t.Errorf("another host gets %+v, %v", statuses, err)
		}
	})
}

func TestARenewalTakesTheLastConnectionOfThePool(t *testing.T) {
	t.Parallel()
	config, schema, err := pgxdb.PoolConfig(testsql.Start(t, testsql.PostgresKinds[0]).TransportURL(t))
	testenv.Must(t, err)
	config.MaxConns = 2
	db, err := pgxdb.OpenConfig(config, schema)
	testenv.Must(t, err)
	defer db.Close()
	bulkWrite, err := db.Acquire(t.Context())
	testenv.Must(t, err)
	defer bulkWrite.Release()

	store := state.New(state.OnTables(table.Postgres{DB: db}), slog.New(slog.DiscardHandler))
	_, err = store.Acquire(state.ForRenewal(state.WithExtraTime(t.Context(), time.Minute)), time.Hour, state.Claim{Key: "k", Owner: "o"})
	testenv.Must(t, err)
}

func TestOneHostAtATimeHasTheTurn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := state.NewMemory()
		take := func(owner string) bool { return store.TakeTurn(t.Context(), "sweep", owner, time.Minute) }
		if !take("a") || take("b") || !take("a") {
			t.Error("the first host does not keep the turn to itself")
		}
		time.Sleep(time.Minute)
		if !take("b") {
			t.Error("no host takes over")
		}
	})
}
