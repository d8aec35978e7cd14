package stores

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/deadletter"
	"github.com/goconsumer/consumer/integration/internal/e2e"
	"github.com/goconsumer/consumer/internal/deadops"
	"github.com/goconsumer/consumer/internal/engineapi/jobrun"
	"github.com/goconsumer/consumer/internal/feature/sqldead"
	"github.com/goconsumer/consumer/internal/sqldb"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/sourcetest"
	"github.com/goconsumer/consumer/internal/testenv/testsql"
)

// testDeadLetterFilters compares the store's search with Filter.Match on random records.
func testDeadLetterFilters(t *testing.T, server *testsql.Server) {
	db, random := (*sqldb.DB)(server.Migrated(t).DB), rand.New(rand.NewPCG(3, 4))
	texts := []string{"a", "A", "a ", "a.b", "a%", "a_b", "a!", `a\`, "'; --?", "a\x00b", strings.Repeat("😀", 300), strings.Repeat("😀", 301)}
	text := func() string { return texts[random.IntN(len(texts))] }
	at := func() time.Time { return time.UnixMilli(1_800_000_000_000 + random.Int64N(9000)) }
	records := []*core.DeadRecord{{Raw: []byte("\xff\x00"), Error: "\xff", Reason: jobrun.ReasonMalformed, At: at()}}
	for range 600 {
		records = append(records, &core.DeadRecord{Job: &core.Job{ID: text(), Type: text()}, Error: text(), Reason: text(), At: at()})
	}
	store := sqldead.New(db, "p")
	testenv.Must(t, errors.Join(store.Store(t.Context(), records)...))
	testenv.Must(t, errors.Join(sqldead.New(db, "P").Store(t.Context(), records[:5])...))
	filters := []deadletter.Filter{{}, {Since: at()}, {Until: at()}, {Type: "*b"}}
	for _, s := range texts {
		filters = append(filters, []deadletter.Filter{{ID: s}, {Type: s}, {Type: s + "*"}, {Reason: s, Since: at()}, {Error: s}}...)
	}
	var entries []*deadletter.Entry
	for _, record := range records {
		entries = append(entries, deadletter.Read(deadletter.Append(nil, record)))
	}
	for _, filter := range filters {
		want := slices.DeleteFunc(slices.Clone(entries), func(e *deadletter.Entry) bool { return !filter.Match(e) })
		var got []*deadletter.Entry
		testenv.Must(t, deadops.Select(t.Context(), store, filter, func(e *deadletter.Entry) error {
			got = append(got, e)
			return nil
		}))
		if !slices.EqualFunc(got, want, func(a, b *deadletter.Entry) bool { return slices.Equal(a.Stored, b.Stored) }) {
			t.Errorf("%+v: got %d entries, want %d", filter, len(got), len(want))
		}
	}
	sourcetest.CheckDeadPages(t, store)
	visited := 0
	purged, err := deadops.Purge(t.Context(), store, deadletter.Filter{Reason: jobrun.ReasonMalformed},
		deadops.PurgeOptions{Progress: func(n, _ int) { visited = n }})
	if left, _ := store.Count(t.Context()); err != nil || purged != 1 || visited != 1 || left != 600 {
		t.Errorf("read %d rows, purged %d and left %d: %v", visited, purged, left, err)
	}
}

func testReplayLock(t *testing.T, server *testsql.Server) {
	store := sqldead.New((*sqldb.DB)(server.Migrated(t).DB), "p")
	for range 2 {
		_, release, err := store.Exclude(t.Context())
		testenv.Must(t, err)
		if _, _, err := store.Exclude(t.Context()); err == nil || !strings.Contains(err.Error(), "another replay") {
			t.Errorf("second replay: got %v", err)
		}
		release()
	}
}

func failing(int) string { return `{"do":["FAIL"]}` }

func awaitDead(t *testing.T, db testsql.DB, ids []string) {
	t.Helper()
	e2e.Eventually(t, time.Minute, "dead letters", func() bool {
		return slices.Equal(db.Column("SELECT DISTINCT job_id FROM consumer_dead_letters ORDER BY job_id"), ids)
	})
}

func testDLQCommands(t *testing.T, server *testsql.Server) {
	each := e2e.EachBroker
	if server.Kind != testsql.Postgres { // the broker and the database do not affect each other
		each = func(t *testing.T, test func(*testing.T, e2e.Broker)) { test(t, e2e.NewPrivateRedis(t)) }
	}
	each(t, func(t *testing.T, b e2e.Broker) {
		db := server.Migrated(t)
		l := newSQLLab(t, e2e.LongSessions(b), db)
		l.Extend("dead_letter: {driver: sql, database: main}")
		l.Extend("isolation: os")
		ids := []string{"a", "b", "c"}
		for _, id := range ids {
			db.Exec(insert, "play", e2e.Envelope(id, "play.job", failing(0)))
		}
		host := l.Start(e2e.Worker, nil, "run", "--all")
		awaitDead(t, db, ids)
		for _, args := range []string{"ls --type=play.*", "show b", "ls --search=SCRIPT", "export --reason=failed"} {
			if out := command(l, strings.Fields("dlq "+args+" --process=play")...); !strings.Contains(out, "the script says FAIL") {
				t.Errorf("dlq %s: %s", args, out)
			}
		}
		if out := command(l, "stats", "-o", "json"); !strings.Contains(out, fmt.Sprintf(`"dead": %d`, len(db.Column("SELECT id FROM consumer_dead_letters")))) {
			t.Errorf("stats: %s", out)
		}
		command(l, "dlq", "purge", "--process=play", "--id=a")
		command(l, "dlq", "replay", "--process=play")
		awaitDead(t, db, ids[1:])
		if !db.IsEmpty(`consumer_dead_letters WHERE record NOT LIKE '%"replayed":1%'`) {
			t.Error("a replayed dead letter is still there")
		}
		host.Stop(time.Minute)
	})
}

func TestJobStaysAtTheBrokerWhileTheDatabaseIsDown(t *testing.T) {
	testenv.Full(t)
	t.Parallel()
	server := testsql.Start(t, testsql.Postgres)
	db := server.Migrated(t)
	db.Pool.SetMaxIdleConns(0)
	l := newSQLLab(t, e2e.NewPrivateRedis(t), db)
	l.Extend("dead_letter: {driver: sql, database: main}")
	server.Crash()
	ids := l.Push("play", "play.job", 0, 3, failing)
	host := l.Start(e2e.Worker, nil, "run", "--all")
	e2e.Eventually(t, time.Minute, "a failed insert", func() bool { return strings.Contains(host.Stderr.String(), "store dead letters") })
	if waiting := l.Contents("play").Waiting(); waiting != len(ids) {
		t.Errorf("the broker has %d of %d jobs", waiting, len(ids))
	}
	testenv.Must(t, server.Restart())
	awaitDead(t, db, ids)
	l.AwaitEmpty("play", time.Minute)
}
