package redis

import (
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/goconsumer/consumer/internal/testenv"
)

func TestStoresUseTheDriversConnections(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	d := w.driver(Options{})
	own, err := d.pool.ForSlot(0).ClientID(t.Context()).Result()
	testenv.Must(t, err)
	for range 2 {
		client, release := d.pool.SharedClient()
		id, err := client.ClientID(t.Context()).Result()
		if id != own || err != nil {
			t.Errorf("a store has connection %d, and the driver %d: %v", id, own, err)
		}
		testenv.Must(t, release())
	}
}

func TestAPoolGrowsToEachUsersLimitAndShrinksAgain(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	w.url += "?client_name=pooled"
	const size = 4
	d := w.driver(Options{Pool: size})
	connections := func() int { return strings.Count(w.raw.ClientList(t.Context()).Val(), "name=pooled") }
	store, _ := d.pool.SharedClient()
	var calls sync.WaitGroup
	for range 3 * size {
		calls.Go(func() { store.BLPop(t.Context(), time.Minute, "stalled") })
	}
	w.blocked(size)
	testenv.Must(t, d.pool.ForSlot(0).Ping(t.Context()).Err())
	if n := connections(); n != size+1 {
		t.Errorf("a stalled store and one command have %d connections, want %d", n, size+1)
	}
	for range 3 * size {
		w.raw.LPush(t.Context(), "stalled", "go on")
	}
	calls.Wait()

	testenv.Full(t)
	w.eventually("two connections are left", func() bool { return connections() == 2 })
	for range size {
		testenv.Must(t, store.Ping(t.Context()).Err())
	}
}

func TestACommandWaitsForAnOpenConnectionIfTheServerGrantsNoFurtherOne(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	store, _ := w.driver(Options{}).pool.SharedClient()
	var calls sync.WaitGroup
	calls.Go(func() { store.BLPop(t.Context(), time.Minute, "busy") })
	w.blocked(1)
	testenv.Must(t, w.raw.ConfigSet(t.Context(), "maxclients", "1").Err())
	var count int64
	var err error
	calls.Go(func() { count, err = store.Incr(t.Context(), "count").Result() })
	w.eventually("a connection is refused", func() bool {
		return w.raw.InfoMap(t.Context(), "stats").Item("Stats", "rejected_connections") != "0"
	})
	w.raw.LPush(t.Context(), "busy", "go on")
	calls.Wait()
	if count != 1 || err != nil {
		t.Errorf("the command has run %d times: %v", count, err)
	}
}
