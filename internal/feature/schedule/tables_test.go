package schedule

import (
	"errors"
	"log/slog"
	"math/rand/v2"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/pgsql"
	"github.com/goconsumer/consumer/internal/shared/schedule"
	"github.com/goconsumer/consumer/internal/state"
	"github.com/goconsumer/consumer/internal/state/table"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/testsql"
)

func storeOnPostgres(db pgsql.DB) store {
	return storeOn(state.New(state.OnTables(table.Postgres{DB: db}), slog.New(slog.DiscardHandler)))
}

func catalogOn(db pgsql.DB) catalog {
	st := storeOnPostgres(db)
	return catalog{store: st, positions: st, failures: st}
}

// together runs n hosts at once.
func together(t *testing.T, n int, host func(i int) error) {
	errs := make([]error, n)
	var hosts sync.WaitGroup
	for i := range n {
		hosts.Go(func() { errs[i] = host(i) })
	}
	hosts.Wait()
	testenv.Must(t, errors.Join(errs...))
}

func TestHostsOnPostgres(t *testing.T) {
	t.Parallel()
	testsql.EachPostgres(t, func(t *testing.T, server *testsql.Server) {
		t.Run("lease each schedule once", func(t *testing.T) { testConcurrentLeases(t, catalogOn(server.Tables(t))) })
		t.Run("keep the limits", func(t *testing.T) { testConcurrentCreations(t, catalogOn(server.Tables(t))) })
		t.Run("can make every call", func(t *testing.T) {
			c := &caller{Rand: rand.New(rand.NewPCG(1, 2)), ctx: t.Context(), store: storeOnPostgres(server.Tables(t)), seen: map[string]record{}}
			for range 200 {
				call, _, err := c.step(t)
				if errors.Is(err, core.ErrUnavailable) {
					t.Fatal(call, err)
				}
			}
		})
		t.Run("lose no change while schedules move", func(t *testing.T) { testConcurrentChanges(t, server.Tables(t)) })
	})
}

func testConcurrentLeases(t *testing.T, c catalog) {
	const schedules = 30
	for i := range schedules {
		addOverdue(t, c, strconv.Itoa(i))
	}
	var leased atomic.Int64
	together(t, 4, func(host int) error {
		for range schedules {
			records, _, err := c.store.lease(t.Context(), lease{shard: testShard.String(), owner: strconv.Itoa(host), duration: time.Hour}, 2)
			leased.Add(int64(len(records)))
			if len(records) == 0 {
				return err
			}
		}
		return nil
	})
	if leased.Load() != schedules {
		t.Errorf("%d leases of %d schedules", leased.Load(), schedules)
	}
}

func testConcurrentCreations(t *testing.T, c catalog) {
	const limit = 5
	var created atomic.Int64
	together(t, 8, func(host int) error {
		id := strconv.Itoa(host)
		err := c.store.save(t.Context(), revision{name: id, id: id, summary: "{}", content: "{}", shard: id, maxSchedules: limit, maxShards: maxShards})
		if errors.Is(err, errTooManySchedules) {
			return nil
		}
		created.Add(1)
		return err
	})
	listed, err := c.store.scan(t.Context(), 0, chunkSize)
	if err != nil || created.Load() != limit || len(listed) != limit || listed[limit-1].number != limit {
		t.Errorf("created %d and listed %+v, %v", created.Load(), listed, err)
	}
}

// Each host counts its edits in the payloads, and reports progress for leases in shards that the schedules may have left.
func testConcurrentChanges(t *testing.T, db pgsql.DB) {
	const hosts, rounds = 4, 12
	c, ctx, names := catalogOn(db), t.Context(), []string{"a", "b"}
	for _, name := range names {
		r, err := newRecord(schedule.Schedule{Name: name, Every: time.Hour, Process: "p", Type: "t"})
		testenv.Must(t, err)
		r.Payload = []byte("0")
		testenv.Must(t, c.save(ctx, nil, &r))
	}
	var clock atomic.Int64
	round := func(name string, n int) error {
		to := shard{Queue: strconv.Itoa(n % 3)}
		editErr := c.modify(ctx, name, func(old *record, _ time.Time) error {
			r := *old
			edits, _ := strconv.Atoi(string(r.Payload))
			r.Payload, r.Shard, r.Paused = []byte(strconv.Itoa(edits+1)), to, n%5 == 0
			return c.save(ctx, old, &r)
		})
		l := lease{shard: to.String(), owner: strconv.Itoa(n)}
		_, _, leaseErr := c.store.lease(ctx, l, chunkSize)
		p := progress{lastRun: clock.Add(1)}
		_, advanceErr := c.positions.advance(ctx, "key", p.lastRun)
		return errors.Join(editErr, leaseErr, advanceErr, c.store.renew(ctx, l, names), c.store.endRewind(ctx),
			c.store.finish(ctx, l, []outcome{{name: "a", progress: p}, {name: "b", progress: p}}))
	}
	together(t, hosts, func(host int) (err error) {
		for i := 0; i < rounds && err == nil; i++ {
			err = round(names[(host+i)%2], host*rounds+i)
		}
		return err
	})
	position, err := c.positions.advance(ctx, "key", 0)
	testenv.Must(t, err)
	records, _, err := c.store.load(ctx, names...)
	if err != nil || len(records) != len(names) || position.value != hosts*rounds {
		t.Fatalf("got %+v and the position %d, %v", records, position.value, err)
	}
	for _, r := range records {
		if string(r.Payload) != strconv.Itoa(hosts*rounds/2) || r.lastRun != hosts*rounds {
			t.Errorf("%s has %s edits and the last run %d", r.name, r.Payload, r.lastRun)
		}
	}
	together(t, len(records), func(i int) error { return c.delete(ctx, &records[i]) })
	for _, name := range []string{"consumer_schedules", "consumer_schedule_contents", "consumer_schedule_progress", "consumer_schedule_lanes", "consumer_schedule_catalog"} {
		var rows int
		testenv.Must(t, pgsql.Run(ctx, db, pgsql.Exec("SELECT count(*) FROM "+pgsql.SchemaPrefix+name).Into(&rows)))
		if rows > 0 {
			t.Errorf("%s has %d rows", name, rows)
		}
	}
}
