package stores

import (
	"errors"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/database"
	"github.com/goconsumer/consumer/internal/feature/outbox"
	"github.com/goconsumer/consumer/internal/sqldb"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/testsql"
)

const (
	unique = `"uniqueKey":"u"`
	keyK   = `"partitionKey":"k"`
	keyL   = `"partitionKey":"l"`
)

// refuseUntil refuses unique jobs as a state store outage does, and jobs whose id starts with
// "refused" as a broker might.
func refuseUntil(up *atomic.Bool) func(*core.Job) error {
	return func(job *core.Job) error {
		switch {
		case up.Load():
		case job.Meta.Get("uniqueKey") != nil:
			return core.ErrUnavailable
		case strings.HasPrefix(job.ID, "refused"):
			return errors.New("refused")
		}
		return nil
	}
}

func testFailingRows(t *testing.T, server *testsql.Server) {
	var up atomic.Bool
	db, to := server.Migrated(t), &target{refuse: refuseUntil(&up)}
	late, err := db.Pool.BeginTx(t.Context(), nil)
	testenv.Must(t, err)
	_, err = late.Exec(db.Dialect.Bind(insert), "a", job("l1", keyL))
	testenv.Must(t, err)
	failing := slices.Concat(
		[]string{job("k1", unique+","+keyK), job("k2", keyK)},
		slices.Repeat([]string{job("unique", unique)}, 2100),
		slices.Repeat([]string{job("refused", "")}, 2100),
		[]string{job("k3", keyK)})
	commit(t, db, append(failing, job("plain", ""))...)
	startRelay(t, db, to)
	to.awaitIDs(t, 1)
	testenv.Must(t, late.Commit())
	commit(t, db, job("k4", keyK), job("l2", keyL))
	if ids := to.awaitIDs(t, 3); !slices.Equal(ids, []string{"plain", "l1", "l2"}) {
		t.Fatalf("published %q during the outage", ids)
	}
	up.Store(true)
	awaitRelayed(t, db)
	if len(to.published()) != len(failing)+4 {
		t.Errorf("published %d of %d jobs", len(to.published()), len(failing)+4)
	}
	keyed := slices.DeleteFunc(to.awaitIDs(t, 0), func(id string) bool { return id[0] != 'k' })
	if !slices.Equal(keyed, []string{"k1", "k2", "k3", "k4"}) {
		t.Errorf("key k: %q", keyed)
	}
}

func testOrderedQueueWaits(t *testing.T, server *testsql.Server) {
	var up atomic.Bool
	db, to := server.Migrated(t), &target{refuse: refuseUntil(&up), route: outbox.Route{Ordered: true}}
	commit(t, db, job("1", keyK), job("2", keyK), job("3", keyL), job("4", unique), job("5", ""))
	metrics := startRelay(t, db, to)
	to.awaitLog(t, "publish job 4")
	awaitSecondFailure(t, metrics)
	up.Store(true)
	if ids := to.awaitIDs(t, 5); strings.Join(ids, "") != "12345" {
		t.Errorf("published %q", ids)
	}
}

func testUnknownProcess(t *testing.T, server *testsql.Server) {
	db, old, current := server.Migrated(t), &target{lacks: "a", grace: time.Hour}, &target{}
	commit(t, db, slices.Repeat([]string{job("1", "")}, 100)...)
	db.Exec("UPDATE consumer_outbox SET created_at = '2020-01-01'") // all hosts were down
	startRelay(t, db, old)
	old.awaitLog(t, "outbox.unknown_process")
	db.Exec(insert, "b", job("2", ""))
	old.awaitIDs(t, 1)
	startRelay(t, db, current)
	awaitRelayed(t, db)
	if len(current.published()) != 100 {
		t.Errorf("published %d of 100 jobs", len(current.published()))
	}
}

func testPublishID(t *testing.T, server *testsql.Server) {
	db := server.Migrated(t)
	relay := func(name string, wanted bool) (ids []string) {
		t.Run(name, func(t *testing.T) {
			to := &target{route: outbox.Route{PublishID: wanted}}
			startRelay(t, db, to)
			awaitRelayed(t, db)
			for _, out := range to.published() {
				ids = append(ids, out.Job.Meta.String("publishId"))
			}
		})
		return ids
	}
	truncate, restore := "TRUNCATE consumer_outbox", "INSERT INTO consumer_outbox SELECT * FROM saved"
	if db.Dialect == database.Postgres {
		truncate, restore = truncate+" RESTART IDENTITY", "INSERT INTO consumer_outbox OVERRIDING SYSTEM VALUE SELECT * FROM saved"
	}
	commit(t, db, job("1", ""), job("1", ""), job("1", `"publishId":"own"`))
	db.Exec("CREATE TABLE saved AS SELECT * FROM consumer_outbox")
	first := relay("first", true)
	if !regexp.MustCompile(`^[\w-]{16} [\w-]{16} own$`).MatchString(strings.Join(first, " ")) || first[0] == first[1] {
		t.Fatalf("got %q", first)
	}
	db.Exec(restore)
	if again := relay("repeated", true); !slices.Equal(again, first) {
		t.Errorf("got %q, then %q", first, again)
	}
	db.Exec(restore)
	if ids := relay("no store", false); !slices.Equal(ids, []string{"", "", "own"}) {
		t.Errorf("without a store: %q", ids)
	}
	db.Exec(truncate)
	commit(t, db, job("1", ""))
	if ids := relay("reset", true); len(ids) != 1 || ids[0] == first[0] {
		t.Errorf("got %q, and %q after the reset", first, ids)
	}
}

func testDeleteWithoutStatistics(t *testing.T, server *testsql.Server) {
	if server.Kind != testsql.Postgres {
		t.Skip("only for PostgreSQL")
	}
	db, ctx := server.Migrated(t), t.Context()
	db.Exec("ALTER TABLE consumer_outbox SET (autovacuum_enabled = off)")
	db.Exec("INSERT INTO consumer_outbox (process, job) SELECT 'a', '{}' FROM generate_series(1, 20000)")
	testenv.Must(t, (*sqldb.DB)(db.DB).Write(ctx, func(tx *sqldb.Tx) error {
		ids, err := sqldb.Column[int64](ctx, tx, "SELECT generate_series(1, 1000)")
		testenv.Must(t, err)
		deleted, err := tx.Delete(ctx, "consumer_outbox", "a", ids)
		testenv.Must(t, err)
		var read int
		err = tx.Get(ctx, &read, "SELECT seq_tup_read + idx_tup_fetch FROM pg_stat_xact_user_tables WHERE relid = 'consumer_outbox'::regclass")
		if deleted != 1000 || read != 1000 {
			t.Errorf("read %d rows to delete %d", read, deleted)
		}
		return err
	}))
}
