package table

import (
	"cmp"
	"context"
	"hash/crc32"
	"maps"
	"slices"
	"time"

	"github.com/goconsumer/consumer/internal/base/slicex"
	"github.com/goconsumer/consumer/internal/pgsql"
)

// maxSilence frees the locks of a frozen host before the calls that wait for them time out.
const maxSilence = time.Second

// Postgres is a DB that hosts share.
type Postgres struct{ pgsql.DB }

// failure carries an error of the database through the rules.
type failure struct{ err error }

// Transact implements DB. It repeats a transaction once if the server has rolled it back.
func (p Postgres) Transact(ctx context.Context, rules func(*Tx)) error {
	err := p.try(ctx, rules)
	code := pgsql.Code(err)
	if code == pgsql.CodeIdleTimeout || code == pgsql.CodeTerminated || code == pgsql.CodeDeadlock {
		return p.try(ctx, rules)
	}
	return err
}

func (p Postgres) try(ctx context.Context, rules func(*Tx)) (err error) {
	s := &postgresSession{ctx: ctx, schema: p.Schema(), tx: pgsql.Begin(p.DB), caches: map[*definition]*cache{}}
	defer s.tx.Close()
	s.tx.YieldAfter(maxSilence)
	defer func() {
		switch cause := recover().(type) {
		case nil:
		case failure:
			err = cause.err
		default:
			panic(cause)
		}
	}()
	rules(&Tx{s})
	s.queueWrites()
	return s.tx.Commit(ctx)
}

type postgresSession struct {
	ctx    context.Context
	schema string
	tx     *pgsql.Tx
	caches map[*definition]*cache
	clock  time.Time // zero until it is read after the latest lock
	// bringsClock means that the latest statement which locks is sure to read the clock.
	bringsClock bool
}

func (s *postgresSession) cacheOf(t *definition) *cache {
	if s.caches[t] == nil {
		s.caches[t] = newCache(t)
	}
	return s.caches[t]
}

// cachesInOrder gives all transactions one order of writing, so that they cannot deadlock.
func (s *postgresSession) cachesInOrder() []*cache {
	return slices.SortedFunc(maps.Values(s.caches), func(a, b *cache) int { return cmp.Compare(a.table.name, b.table.name) })
}

func (s *postgresSession) queueWrites() {
	for _, c := range s.cachesInOrder() {
		c.queueWrites(s.tx)
	}
}

// clockColumn ends the columns of a query, and saves a statement that reads the clock.
const clockColumn = ", statement_timestamp()"

// clockedRow is a row with clockColumn, which sets the clock unless that is known.
type clockedRow struct {
	pgsql.Row
	clock *time.Time
}

func (r clockedRow) Scan(dest ...any) error {
	if r.clock.IsZero() {
		return r.Row.Scan(append(dest, r.clock)...)
	}
	return r.Row.Scan(append(dest, nil)...)
}

// send is one round trip for the queued statements, the rows that Load has asked for and some queries.
func (s *postgresSession) send(queries ...pgsql.Statement) {
	var loads []pgsql.Statement
	for _, c := range s.cachesInOrder() {
		c.expectLocked()
		if len(c.wanted) > 0 {
			loads = append(loads, c.load(&s.clock))
		}
	}
	err := s.tx.Read(s.ctx, append(loads, queries...)...)
	if err != nil {
		panic(failure{err})
	}
}

// sendWithClock is send after which the clock is known.
func (s *postgresSession) sendWithClock() {
	if s.bringsClock || !s.clock.IsZero() {
		s.send()
		return
	}
	s.send(pgsql.Exec("SELECT clock_timestamp()").Into(&s.clock))
}

func (s *postgresSession) now() time.Time {
	if s.clock.IsZero() {
		s.sendWithClock()
	}
	return cutTime(s.clock)
}

func (s *postgresSession) commitAsync() { s.tx.CommitAsync() }

func (s *postgresSession) lock(t *definition, names []string) {
	hashes := slicex.Map(names, lockNumber)
	slices.Sort(hashes)
	s.queueLock(pgsql.Exec(t.sql.lock, pgsql.Qualify(s.schema, t.name), slices.Compact(hashes)), nil)
}

func (s *postgresSession) tryLock(t *definition, name string) (locked bool) {
	s.queueLock(pgsql.Exec(t.sql.tryLock, pgsql.Qualify(s.schema, t.name), lockNumber(name)), &locked)
	s.send()
	return locked
}

func lockNumber(name string) int32 { return int32(crc32.ChecksumIEEE([]byte(name))) }

func (s *postgresSession) lockRows(t *definition, keys []any) {
	byPosition := make(map[string]any, len(keys))
	for _, key := range keys {
		byPosition[t.keyOf(key)] = key
	}
	ordered := make([]any, 0, len(byPosition))
	for _, position := range slices.Sorted(maps.Keys(byPosition)) {
		ordered = append(ordered, byPosition[position])
	}
	c := s.cacheOf(t)
	// The lock of one row can return it. With several, the wait for one would outdate the snapshot for the others.
	bringsRow := t.expiry == nil && len(ordered) == 1
	if bringsRow {
		s.forgetReads()
		s.tx.Queue(pgsql.Statement{SQL: t.sql.lockRow, Args: arrays(t.key, ordered), Each: func(result pgsql.Row) error {
			s.clock = time.Time{} // An earlier lock of this round trip may have set it.
			return c.readLocked(clockedRow{Row: result, clock: &s.clock})
		}})
	} else {
		s.queueLock(pgsql.Exec(t.sql.lockRows, arrays(t.key, ordered)...), nil)
	}
	for position, key := range byPosition {
		if c.want(position, key) && bringsRow {
			c.locking[position] = true
		}
	}
}

// queueLock is for a statement that returns a result and the time.
func (s *postgresSession) queueLock(statement pgsql.Statement, result any) {
	s.forgetReads()
	s.tx.Queue(statement.Into(result, &s.clock))
	s.bringsClock = true
}

// forgetReads precedes a lock, because all that was read may change until that is granted.
func (s *postgresSession) forgetReads() {
	s.bringsClock = false
	s.clock = time.Time{}
	for _, c := range s.caches {
		c.forgetReads()
	}
}

func (s *postgresSession) load(t *definition, key any) { s.cacheOf(t).want(t.keyOf(key), key) }

func (s *postgresSession) get(t *definition, key any) (any, bool) {
	c, position := s.cacheOf(t), t.keyOf(key)
	if c.want(position, key) {
		s.send()
	}
	row := c.known[position]
	return row, row != nil && !t.hasExpired(row, s.now())
}

func (s *postgresSession) put(t *definition, row any) { s.cacheOf(t).change(row, row) }

func (s *postgresSession) remove(t *definition, key any) { s.cacheOf(t).change(key, nil) }

func (s *postgresSession) scan(i *index, ranges []Range) [][]any {
	c := s.cacheOf(i.table)
	c.queueWrites(s.tx)
	found := make([][]any, len(ranges))
	statements := make([]pgsql.Statement, len(ranges))
	columns := names(i.table.columns, "") + clockColumn
	for n, r := range ranges {
		sql, args := i.selectRange(columns, r)
		statements[n] = pgsql.Statement{SQL: sql, Args: args, Each: func(result pgsql.Row) error {
			row, err := c.read(clockedRow{Row: result, clock: &s.clock})
			found[n] = append(found[n], row)
			return err
		}}
	}
	s.send(statements...)
	return found
}

func (s *postgresSession) count(i *index, r Range) (n int) {
	s.cacheOf(i.table).queueWrites(s.tx)
	sql, args := i.selectRange("1", r)
	s.send(pgsql.Statement{SQL: "SELECT count(*)" + clockColumn + " FROM (" + sql + ") selected", Args: args, Each: func(result pgsql.Row) error {
		return clockedRow{Row: result, clock: &s.clock}.Scan(&n)
	}})
	return n
}

func (s *postgresSession) clear(i *index, r Range) int {
	c := s.cacheOf(i.table)
	c.queueWrites(s.tx)
	sql, args := i.selectRange("ctid", r)
	var n int64
	s.tx.Queue(pgsql.Statement{SQL: "DELETE FROM " + pgsql.SchemaPrefix + i.table.name + " WHERE ctid = ANY (ARRAY(" + sql + "))", Args: args, Affected: &n})
	s.send()
	c.forgetReads()
	return int(n)
}
