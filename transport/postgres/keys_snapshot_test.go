package postgres

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/pgsql"
	"github.com/goconsumer/consumer/internal/pgsql/pgxdb"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/testsql"
)

// flushStatistics makes the idle sessions of a driver report the pages that they have read.
func (f *fixture) flushStatistics(d *Driver) {
	for _, db := range []*pgxdb.DB{dbOf(d).Work, dbOf(d).Shared} {
		for _, conn := range db.Pool().AcquireAllIdle(f.t.Context()) {
			_, err := conn.Exec(f.t.Context(), `SELECT pg_stat_force_next_flush()`)
			conn.Release()
			testenv.Must(f.t, err)
		}
	}
}

// pagesSoFar returns the pages of the queues' tables that all sessions have read.
func (f *fixture) pagesSoFar(d *Driver) int64 {
	// One pass misses a session that is still busy with the last job. It would report up to a second's pages too late.
	for range 5 {
		time.Sleep(10 * time.Millisecond)
		f.flushStatistics(d)
	}
	return f.number(`SELECT sum(pg_stat_get_blocks_fetched(oid))::bigint FROM pg_class
		WHERE relnamespace = (SELECT relnamespace FROM pg_class WHERE oid = $1::text::regclass) AND relname LIKE 'consumer_job%'`,
		pgsql.Qualify(d.options.Schema, jobsTable))
}

// pagesUnderASnapshot returns the pages for each job at 50 jobs a second, once a snapshot has kept some earlier jobs.
// They include those of the polls, the intake and the recovery.
func (f *fixture) pagesUnderASnapshot(keys, earlier int, add func(*fixture, *Driver, ...string)) int64 {
	const measured, batch = 250, 10
	snapshot := f.begin()
	defer snapshot.rollback()
	snapshot.exec(`SELECT pg_current_xact_id()`)
	id := func(n int) string { return fmt.Sprintf("key%d-%d", n%keys, n) }
	d := f.open(Options{})
	w := f.worker(d)
	for first := 0; first < earlier; first += batch {
		var ids []string
		for n := range batch {
			ids = append(ids, id(first+n))
		}
		add(f, d, ids...)
		w.apply(done(w.receive(batch)...)...)
	}
	pace := time.Tick(time.Second / 50)
	runSteadily := func() {
		for n := range measured {
			<-pace
			add(f, d, id(n))
			ctx, cancel := context.WithTimeout(f.t.Context(), patience)
			received, err := w.Receive(ctx, batch)
			cancel()
			testenv.Must(f.t, err)
			checkNames(f.t, received, id(n))
			w.apply(done(received...)...)
		}
	}
	// Scans pass the jobs of the last seconds, so those must have had the same rate.
	runSteadily()
	before := f.pagesSoFar(d)
	runSteadily()
	return (f.pagesSoFar(d) - before) / measured
}

// insertKeyed is publishKeyed as a library does it, which leaves the filing to the intake.
func (f *fixture) insertKeyed(_ *Driver, ids ...string) {
	var bodies []string
	for _, id := range ids {
		bodies = append(bodies, keyed(id))
	}
	f.insert("now()", bodies...)
}

func TestAnOpenSnapshotCostsAKeyedQueueLittle(t *testing.T) {
	testenv.Full(t)
	onOwnServers(t, directKinds, []string{"-c", "autovacuum=off", "-c", "fsync=off"}, func(t *testing.T, server *testsql.Server) {
		// A plain queue reads 150 to 260 pages. Its scans are paced by their duration, so a ratio would depend on the machine.
		const earlier, mostPages = 15_000, 5 * 180
		for _, c := range []struct {
			name, fairBy string
			ordering     core.Ordering
			keys         int
			add          func(*fixture, *Driver, ...string)
		}{
			{name: "fair", fairBy: "meta.partitionKey", keys: 10, add: (*fixture).publishKeyed},
			{name: "inserted fair", fairBy: "meta.partitionKey", keys: 10, add: (*fixture).insertKeyed},
			{name: "ordered", ordering: core.OrderingKey, keys: 1000, add: (*fixture).publishKeyed},
		} {
			f := newFixture(t, server)
			f.binding.FairBy = c.fairBy
			f.binding.Ordering = c.ordering
			pages := f.pagesUnderASnapshot(c.keys, earlier, c.add)
			t.Logf("%s with %d keys: %d pages for each job", c.name, c.keys, pages)
			if pages > mostPages {
				t.Errorf("the %s queue reads more than %d pages", c.name, mostPages)
			}
		}
	})
}
