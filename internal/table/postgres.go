package table

import (
	"cmp"
	"context"
	"hash/crc32"
	"maps"
	"slices"
	"time"

	"github.com/goconsumer/consumer/internal/pgsql"
)

// lockStripes is the number of advisory locks of a table. The server has room for only a few thousand
// locks, so a batch cannot have one for each name. Hosts of all releases must agree on it.
const lockStripes = 128

// Postgres is a DB that hosts share.
type Postgres struct{ pgsql.DB }

// failure carries an error of the database through the rules.
type failure struct{ err error }

// Transact implements DB.
func (p Postgres) Transact(ctx context.Context, rules func(*Tx)) (err error) {
	s := &postgresSession{ctx: ctx, schema: p.Schema(), tx: pgsql.Begin(p.DB), caches: map[*definition]*cache{}}
	defer s.tx.Close()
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
	for _, c := range s.cachesInOrder() {
		c.queueWrites(s.tx)
	}
	return s.tx.Commit(ctx)
}

type postgresSession struct {
	ctx    context.Context
	schema string
	tx     *pgsql.Tx
	caches map[*definition]*cache
	clock  time.Time // zero until it is read after the latest lock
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

// send is one round trip. It also reads the announced rows and the clock.
func (s *postgresSession) send(statements ...pgsql.Statement) {
	for _, c := range s.cachesInOrder() {
		c.queueLoads(s.tx)
	}
	if s.clock.IsZero() {
		s.tx.Queue(pgsql.Exec("SELECT clock_timestamp()").Into(&s.clock))
	}
	err := s.tx.Send(s.ctx, statements...)
	if err != nil {
		panic(failure{err})
	}
}

func (s *postgresSession) now() time.Time {
	if s.clock.IsZero() {
		s.send()
	}
	return cutTime(s.clock)
}

func (s *postgresSession) commitAsync() { s.tx.CommitAsync() }

func (s *postgresSession) lock(t *definition, names []string) {
	stripes := make([]int32, len(names))
	for i, name := range names {
		stripes[i] = int32(crc32.ChecksumIEEE([]byte(name)) % lockStripes)
	}
	slices.Sort(stripes)
	s.tx.Queue(pgsql.Exec(t.sql.lock, pgsql.Qualify(s.schema, t.name), slices.Compact(stripes)))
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

func (s *postgresSession) scan(i *index, r Range) (rows []any) {
	c := s.cacheOf(i.table)
	c.queueWrites(s.tx)
	sql, args := i.selectRange(names(i.table.columns, ""), r)
	s.send(pgsql.Statement{SQL: sql, Args: args, Each: func(result pgsql.Row) error {
		row, err := c.read(result)
		rows = append(rows, row)
		return err
	}})
	return rows
}

func (s *postgresSession) count(i *index, r Range) (n int) {
	s.cacheOf(i.table).queueWrites(s.tx)
	sql, args := i.selectRange("1", r)
	s.send(pgsql.Exec("SELECT count(*) FROM ("+sql+") selected", args...).Into(&n))
	return n
}

func (s *postgresSession) clear(i *index, r Range) int {
	c := s.cacheOf(i.table)
	c.queueWrites(s.tx)
	sql, args := i.selectRange("ctid", r)
	var n int64
	s.send(pgsql.Statement{SQL: "DELETE FROM " + pgsql.SchemaPrefix + i.table.name + " WHERE ctid = ANY (ARRAY(" + sql + "))", Args: args, Affected: &n})
	c.forgetReads()
	return int(n)
}
