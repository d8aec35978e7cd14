package table_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/goconsumer/consumer/internal/pgsql"
	"github.com/goconsumer/consumer/internal/state/table"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/testsql"
)

type item struct {
	Group     string        `db:"group,key"`
	Number    int           `db:"number,key"`
	Text      string        `db:"text"`
	Count     uint64        `db:"count"`
	Share     float64       `db:"share"`
	Flag      bool          `db:"flag"`
	Data      []byte        `db:"data"`
	Took      time.Duration `db:"took"`
	DueAt     time.Time     `db:"due_at"`
	ExpiresAt time.Time     `db:"expires_at"`
}

var (
	items       = table.New[item]("items")
	itemsByDue  = items.By("group", "due_at")
	itemsByFlag = items.By("flag", "text")
)

func newPostgres(t *testing.T, server *testsql.Server) table.Postgres {
	db := table.Postgres{DB: server.Tables(t)}
	execute(t, db, `CREATE TABLE {schema}.items ("group" text COLLATE "C", number bigint, text text COLLATE "C" NOT NULL, count bigint NOT NULL,
		share double precision NOT NULL, flag boolean NOT NULL, data bytea NOT NULL, took interval NOT NULL, due_at timestamptz,
		expires_at timestamptz, PRIMARY KEY ("group", number))`)
	return db
}

func execute(t *testing.T, db pgsql.DB, sql string) {
	t.Helper()
	err := pgsql.Run(t.Context(), db, pgsql.Exec(sql))
	if err != nil {
		t.Fatal(err)
	}
}

func pick[T any](r *rand.Rand, values ...T) T { return values[r.IntN(len(values))] }

func randomTime(r *rand.Rand) time.Time { return time.Unix(int64(r.IntN(5)-1), 1999) }

func randomItem(r *rand.Rand) item {
	return item{
		Group: pick(r, "", "a", "a\x00", "ab", "\xff"), Number: r.IntN(6) - 2, Text: pick(r, "", "it's", "\uFFFD\"x\"", "\x00\xfe"),
		Count: pick[uint64](r, 0, 1<<63+1), Share: r.Float64(), Flag: r.IntN(2) == 0, Data: pick(r, nil, []byte{0, 255}),
		Took: pick(r, 0, 1999, -40*24*time.Hour), DueAt: pick(r, time.Time{}, randomTime(r), randomTime(r)),
		ExpiresAt: pick(r, time.Time{}, time.Time{}, time.Unix(1, 0), time.Unix(1<<33, 0)),
	}
}

func randomRange(r *rand.Rand) (table.Index[item], table.Range) {
	like := randomItem(r)
	index, selected, bound := items.Index, table.Of(like.Group), func() any { return r.IntN(6) - 2 }
	switch r.IntN(4) {
	case 0:
		index, bound = itemsByDue, func() any { return randomTime(r) }
	case 1:
		index, selected, bound = itemsByFlag, table.Of(like.Flag), func() any { return randomItem(r).Text }
	case 2:
		selected, bound = table.Range{}, func() any { return randomItem(r).Group }
	}
	for _, field := range []*any{&selected.From, &selected.After, &selected.To, &selected.Before} {
		if r.IntN(4) == 0 {
			*field = bound()
		}
	}
	selected.Descending, selected.Limit = r.IntN(2) == 0, r.IntN(4)
	return index, selected
}

// randomCalls returns what a seeded transaction has read.
func randomCalls(tx *table.Tx, seed uint64) (seen []string) {
	r := rand.New(rand.NewPCG(seed, 0))
	for range 12 {
		row := randomItem(r)
		index, selected := randomRange(r)
		var answer any
		switch r.IntN(14) {
		case 0:
			items.Delete(tx, row)
		case 1:
			items.Load(tx, row, randomItem(r))
		case 2:
			items.Lock(tx, row.Group)
		case 3:
			answer = index.Clear(tx, selected)
		case 4:
			answer = index.Count(tx, selected)
		case 5, 6:
			answer = index.Scan(tx, selected)
		case 7, 8:
			answer = fmt.Sprint(items.Get(tx, row))
		default:
			items.Put(tx, row)
		}
		seen = append(seen, fmt.Sprintf("%+v: %+v", selected, answer))
	}
	return seen
}

func TestPostgresAnswersLikeMemory(t *testing.T) {
	t.Parallel()
	testsql.EachPostgres(t, func(t *testing.T, server *testsql.Server) {
		db, memory := newPostgres(t, server), new(table.Memory)
		for seed := range uint64(300) {
			var got, want []string
			memory.Transact(t.Context(), func(tx *table.Tx) { want = randomCalls(tx, seed) })
			err := db.Transact(t.Context(), func(tx *table.Tx) {
				tx.CommitAsync()
				got = randomCalls(tx, seed)
			})
			if err != nil || !slices.Equal(got, want) {
				t.Fatalf("seed %d: %v\npostgres:\n%s\nmemory:\n%s", seed, err, strings.Join(got, "\n"), strings.Join(want, "\n"))
			}
		}
	})
}

func TestPostgres(t *testing.T) {
	t.Parallel()
	testsql.EachPostgres(t, func(t *testing.T, server *testsql.Server) {
		for name, test := range map[string]func(*testing.T, table.Postgres){
			"locks lose no update": testLocks, "a failure undoes the writes": testFailure,
			"a batch takes two round trips": testRoundTrips, "a frozen owner loses its lock": testFrozenOwner, "only equal keys wait": testOnlyEqualKeysWait, "expire": testExpire,
			"a busy owner keeps its lock": testBusyOwner,
			"an owner freezes late":       testOwnerThatFreezesLate,
			"a try does not wait":         testTryLock,
		} {
			t.Run(name, func(t *testing.T) { test(t, newPostgres(t, server)) })
		}
	})
}

func total(t *testing.T, db table.DB) (sum uint64) {
	err := db.Transact(t.Context(), func(tx *table.Tx) {
		for _, row := range items.Scan(tx, table.Range{}) {
			sum += row.Count
		}
	})
	if err != nil {
		t.Fatal(err)
	}
	return sum
}

func increment(tx *table.Tx, groups ...string) {
	keys := make([]item, len(groups))
	for i, group := range groups {
		keys[i].Group = group
	}
	items.LockRows(tx, keys...)
	for _, group := range groups {
		row, _ := items.Get(tx, item{Group: group})
		row.Count++
		row.DueAt = tx.Now()
		items.Put(tx, row)
	}
}

func testLocks(t *testing.T, db table.Postgres) {
	var hosts sync.WaitGroup
	for _, groups := range [][]string{{"a", "b", "c"}, {"c", "b", "a"}, {"b", "a", "c"}, {"c", "a", "b"}} {
		hosts.Go(func() {
			for range 25 {
				err := db.Transact(t.Context(), func(tx *table.Tx) {
					items.Get(tx, item{Group: "a"}) // outdated once the lock is taken
					increment(tx, groups...)
				})
				if err != nil {
					t.Error(err)
				}
			}
		})
	}
	hosts.Wait()
	if sum := total(t, db); sum != 300 {
		t.Errorf("300 increments give %d", sum)
	}
}

// allowAnySilence lets a transaction keep its locks while a test runs others.
var allowAnySilence = pgsql.Exec("SET LOCAL idle_in_transaction_session_timeout = 0")

func testTryLock(t *testing.T, db table.Postgres) {
	tryInAnother := func(name string) (locked bool) {
		err := db.Transact(t.Context(), func(tx *table.Tx) { locked = items.TryLock(tx, name) })
		if err != nil {
			t.Error(err)
		}
		return locked
	}
	err := db.Transact(t.Context(), func(tx *table.Tx) {
		tx.Queue(allowAnySilence)
		items.Lock(tx, "a")
		tx.Now()
		if tryInAnother("a") || !tryInAnother("b") {
			t.Error("while a is locked, a try must fail for a and succeed for b")
		}
	})
	if err != nil || !tryInAnother("a") {
		t.Errorf("the lock is not free after its transaction: %v", err)
	}
}

type key struct {
	Key string `db:"key,key"`
}

func testFailure(t *testing.T, db table.Postgres) {
	err := db.Transact(t.Context(), func(tx *table.Tx) {
		increment(tx, "a")
		items.Count(tx, table.Range{})
		table.New[key]("missing").Get(tx, key{})
		t.Error("the rules went on")
	})
	if err == nil || !strings.Contains(err.Error(), "consumer db migrate") || total(t, db) != 0 {
		t.Errorf("%v, with a total of %d", err, total(t, db))
	}
}

type countingDB struct {
	pgsql.DB
	pgsql.Conn
	roundTrips int
	locks      int // in the server's lock table, after the first round trip
}

func (c *countingDB) Acquire(ctx context.Context) (_ pgsql.Conn, err error) {
	c.Conn, err = c.DB.Acquire(ctx)
	return c, err
}

func (c *countingDB) Send(ctx context.Context, statements []pgsql.Statement) error {
	c.roundTrips++
	if c.roundTrips == 1 {
		statements = append(statements, pgsql.Exec("SELECT count(*) FROM pg_locks WHERE pid = pg_backend_pid()").Into(&c.locks))
	}
	return c.Conn.Send(ctx, statements)
}

func testRoundTrips(t *testing.T, db table.Postgres) {
	const rows = 20_000
	counting := &countingDB{DB: db.DB}
	var groups []string
	for i := range rows {
		groups = append(groups, fmt.Sprint(i))
	}
	err := table.Postgres{DB: counting}.Transact(t.Context(), func(tx *table.Tx) { increment(tx, groups...) })
	if err != nil || counting.roundTrips != 2 || total(t, db) != rows {
		t.Errorf("%d round trips: %v", counting.roundTrips, err)
	}
	if counting.locks >= 100 {
		t.Errorf("%d rows take %d locks, of which the server has only a few thousand", rows, counting.locks)
	}
}

func testFrozenOwner(t *testing.T, db table.Postgres) {
	err := db.Transact(t.Context(), func(tx *table.Tx) { increment(tx, "a") }) // opens the connection
	if err != nil {
		t.Fatal(err)
	}
	var otherErr error
	calls := 0
	err = db.Transact(t.Context(), func(tx *table.Tx) {
		increment(tx, "a")
		calls++
		if calls == 1 { // It is frozen until the other has got the lock.
			otherErr = db.Transact(t.Context(), func(tx *table.Tx) { increment(tx, "a") })
		}
	})
	if err != nil || otherErr != nil || calls != 2 || total(t, db) != 3 {
		t.Errorf("the frozen owner got %v in %d calls and the other %v, with a total of %d", err, calls, otherErr, total(t, db))
	}
}

// The owner's last request comes after the other has begun to wait, so it is not overdue at the first patrol.
func testOwnerThatFreezesLate(t *testing.T, db table.Postgres) {
	testenv.Full(t)
	var freeze sync.Once
	var otherErr error
	err := db.Transact(t.Context(), func(tx *table.Tx) {
		increment(tx, "a")
		freeze.Do(func() {
			ctx, cancel := context.WithTimeout(t.Context(), 2*time.Second)
			defer cancel()
			var other sync.WaitGroup
			other.Go(func() { otherErr = db.Transact(ctx, func(tx *table.Tx) { increment(tx, "a") }) })
			time.Sleep(150 * time.Millisecond)
			increment(tx, "b")
			other.Wait()
		})
	})
	if err != nil || otherErr != nil {
		t.Errorf("the frozen owner got %v, and the other %v", err, otherErr)
	}
}

func testBusyOwner(t *testing.T, db table.Postgres) {
	calls := 0
	err := db.Transact(t.Context(), func(tx *table.Tx) {
		increment(tx, "a")
		calls++
		time.Sleep(1500 * time.Millisecond)
		err := pgsql.EndSilentSessions(t.Context(), db)
		if err != nil {
			t.Error(err)
		}
	})
	if err != nil || calls != 1 {
		t.Errorf("an owner for which nobody waits got %v in %d calls", err, calls)
	}
}

func testOnlyEqualKeysWait(t *testing.T, db table.Postgres) {
	var others []string
	for i := range 1000 {
		others = append(others, fmt.Sprint(i))
	}
	tryLock := func(lock func(*table.Tx)) string {
		return pgsql.Code(db.Transact(t.Context(), func(tx *table.Tx) {
			tx.Queue(pgsql.LimitLockWait(time.Millisecond))
			lock(tx)
		}))
	}
	var codes []string
	err := db.Transact(t.Context(), func(tx *table.Tx) {
		tx.Queue(allowAnySilence)
		items.Lock(tx, "name")
		increment(tx, "key")
		codes = []string{
			tryLock(func(tx *table.Tx) { increment(tx, others...) }),
			tryLock(func(tx *table.Tx) { items.Lock(tx, others...) }),
			tryLock(func(tx *table.Tx) { increment(tx, "key") }),
			tryLock(func(tx *table.Tx) { items.Lock(tx, "name") }),
		}
	})
	if err != nil || !slices.Equal(codes, []string{"", "", pgsql.CodeLockTimeout, pgsql.CodeLockTimeout}) {
		t.Errorf("other keys, other names, the key and the name gave %q: %v", codes, err)
	}
}

func testExpire(t *testing.T, db table.Postgres) {
	execute(t, db, `INSERT INTO {schema}.consumer_keys SELECT n, true, '', '', now() + CASE n WHEN 7 THEN interval '1h' ELSE '-1s' END
		FROM generate_series(1, 4500) n`)
	var left []string
	err := table.Expire(t.Context(), db)
	if err == nil {
		err = pgsql.Run(t.Context(), db, pgsql.Column(&left, "SELECT key FROM {schema}.consumer_keys"))
	}
	if err != nil || !slices.Equal(left, []string{"7"}) {
		t.Errorf("%d keys are left: %v", len(left), err)
	}
}

func TestMemoryRestoresABackup(t *testing.T) {
	t.Parallel()
	memory := new(table.Memory)
	memory.Transact(t.Context(), func(tx *table.Tx) {
		increment(tx, "a")
		items.Put(tx, item{Group: "expired", ExpiresAt: tx.Now()})
	})
	restore := memory.Backup()
	memory.Transact(t.Context(), func(tx *table.Tx) { increment(tx, "a", "b") })
	restore()
	if rows := memory.Snapshot(); len(rows) != 1 || total(t, memory) != 1 {
		t.Errorf("the table has %v", rows)
	}
}
