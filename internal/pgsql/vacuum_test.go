package pgsql_test

import (
	"slices"
	"testing"
	"time"

	"github.com/goconsumer/consumer/internal/pgsql"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/testsql"
)

func TestAPoolFreesTheSpaceOfDeadRows(t *testing.T) {
	t.Parallel()
	for _, kind := range testsql.PostgresKinds {
		t.Run(string(kind), func(t *testing.T) {
			testVacuum(t, testsql.Start(t, kind, "-c", "autovacuum_naptime=1d").Tables(t))
		})
	}
}

func testVacuum(t *testing.T, db pgsql.DB) {
	run := func(sql string, deadRows int) {
		t.Helper()
		testenv.Must(t, pgsql.Run(t.Context(), db, pgsql.Statement{SQL: sql, DeadRows: deadRows}, pgsql.Exec("SELECT pg_stat_force_next_flush()")))
	}
	column := func(sql string) (values []string) {
		t.Helper()
		testenv.Must(t, pgsql.RunAlone(t.Context(), db, pgsql.Column(&values, sql)))
		return values
	}
	const (
		addRecords = `INSERT INTO {schema}.consumer_tracking_records (id, process, type, state, has_payload, has_meta)
			SELECT n, 'p', 't', 'complete', true, true FROM generate_series(1, 1000) n`
		selectSize     = "SELECT pg_relation_size('{schema}.consumer_tracking_records')::text"
		selectVacuumed = `SELECT relname::text FROM pg_stat_user_tables WHERE vacuum_count > 0
			AND NOT EXISTS (SELECT FROM pg_stat_activity WHERE state = 'active' AND starts_with(query, 'VACUUM'))`
	)

	// A queue that only drains.
	run("INSERT INTO {schema}.consumer_jobs (queue, body) SELECT 'q', '' FROM generate_series(1, 1000)", 0)
	run("SELECT pg_stat_reset_single_table_counters('{schema}.consumer_jobs'::regclass)", 0)
	run("DELETE FROM {schema}.consumer_jobs", 0)
	// A table without autovacuum, and one of an application.
	run("ALTER TABLE {schema}.consumer_tracking_changes SET (autovacuum_enabled = off)", 0)
	run("CREATE TABLE {schema}.consumer_orders (event_count int)", 0)
	for _, table := range []string{"consumer_tracking_changes", "consumer_orders"} {
		run("INSERT INTO {schema}."+table+" (event_count) SELECT generate_series(1, 1000)", 0)
		run("DELETE FROM {schema}."+table, 0)
	}
	run(addRecords, 0)
	run("DELETE FROM {schema}.consumer_tracking_records", 0)
	before := column(selectSize)

	var vacuumed []string
	for deadline := time.Now().Add(time.Minute); len(vacuumed) == 0 && time.Now().Before(deadline); time.Sleep(10 * time.Millisecond) {
		run("SELECT", 1_000_000)
		vacuumed = column(selectVacuumed)
	}
	if !slices.Equal(vacuumed, []string{"consumer_tracking_records"}) {
		t.Fatalf("the vacuumed tables are %q, want only that of the records", vacuumed)
	}
	run(addRecords, 0)
	if after := column(selectSize); !slices.Equal(after, before) {
		t.Errorf("the same number of records has grown the table from %s to %s bytes", before, after)
	}
}
