package tracking

import (
	"context"

	"github.com/redis/go-redis/v9"

	"github.com/goconsumer/consumer/internal/base/codec"
	"github.com/goconsumer/consumer/internal/pgsql"
	"github.com/goconsumer/consumer/internal/shared/jobrecord"
	"github.com/goconsumer/consumer/tracking/internal/memstore"
	"github.com/goconsumer/consumer/tracking/internal/pgstore"
	"github.com/goconsumer/consumer/tracking/internal/redisstore"
	"github.com/goconsumer/consumer/tracking/internal/storage"
)

// Store holds tracked jobs; see NewRedisStore, NewPostgresStore and NewMemoryStore. Read it through a
// Tracker. Stores only persist and index records. The rules that change a record are
// the same for all of them.
type Store interface {
	backend() storage.Backend
}

// NewRedisStore returns a store on a standalone, Sentinel or Cluster client, which the
// caller closes. All keys start with "{prefix}:", so they share one Cluster slot. The
// default prefix is "tracking". The client should set ContextTimeoutEnabled.
func NewRedisStore(client redis.UniversalClient, prefix string) Store {
	return entryStore{redisstore.New(client, prefix)}
}

// PostgresDriver is a *Driver of package transport/postgres. The interface keeps pgx out of programs
// that do not use it.
type PostgresDriver interface {
	StoreDB() pgsql.DB
}

// NewPostgresStore returns a store in the database and schema of a driver, which the caller closes.
// `consumer db migrate` creates its tables. It does not contact the server.
func NewPostgresStore(driver PostgresDriver) Store { return entryStore{pgstore.New(driver.StoreDB())} }

// NewMemoryStore returns a store for one OS process. It loses its contents, including cancel
// markers, when the program exits. Above 64 MiB it forgets the oldest jobs, successes first and unfinished ones last.
func NewMemoryStore() Store { return entryStore{memstore.New(64<<20, deleteRecord)} }

// Intercept returns a store that passes its writes, cancellation lookups, checks and reads by id
// through around, for example to measure them or to inject faults in a test. around calls call at most once.
func Intercept(store Store, around func(ctx context.Context, call func() error) error) Store {
	return entryStore{storage.Intercept(store.backend(), around)}
}

// StoreName returns the kind of the store and its prefix. Unlike its address, that is the same for all programs that share it.
func (t *Tracker) StoreName() string { return t.store.Name() }

// Uses reports whether store has the tracker's records: the same server, database, and schema or prefix.
// A host asks this about a store from Go code.
func (t *Tracker) Uses(store Store) bool {
	location := t.store.Location()
	return location != "" && location == store.backend().Location()
}

// entryStore reads the entries of a backend. editor.go changes them.
type entryStore struct{ storage.Backend }

func (s entryStore) backend() storage.Backend { return s.Backend }

// read returns the entry of an id, without envelopes.
func (s entryStore) read(ctx context.Context, id string) (*jobrecord.Entry, error) {
	stored, err := s.Read(ctx, id)
	if err != nil {
		return nil, err
	}
	return jobrecord.Read(id, stored, 0)
}

// load returns the records that exist, in the order of keys, with their envelopes.
func (s entryStore) load(ctx context.Context, keys []string) (records []*jobrecord.Record, err error) {
	loaded, err := s.Load(ctx, keys)
	if err != nil {
		return nil, err
	}
	for i := range loaded.Envelopes {
		n, err := jobrecord.Read(jobrecord.IDOf(keys[i]), loaded.Entries, i)
		if err != nil {
			return nil, err
		}
		e := n.At(keys[i])
		if e != nil {
			e.Envelope = []byte(loaded.Envelopes[i])
			records = append(records, &e.Record)
		}
	}
	return records, nil
}

// markers returns the markers of those ids that have one in a known format.
func (s entryStore) markers(ctx context.Context, ids []string) (map[string]*jobrecord.Marker, error) {
	values, err := s.Markers(ctx, ids)
	markers := map[string]*jobrecord.Marker{}
	for i, data := range values {
		if data != "" {
			m := new(jobrecord.Marker)
			unreadable := codec.Decode(data, m, jobrecord.MarkerLayout)
			if unreadable == nil {
				markers[ids[i]] = m
			}
		}
	}
	return markers, err
}

// scan lists up to q.Limit jobs after the sequence number from, skipping q.Offset. It applies only
// the query's process, type, state and order.
func (s entryStore) scan(ctx context.Context, q Query, from int64) ([]storage.Listed, error) {
	return s.Scan(ctx, storage.Range{Filter: q.filter(), Ascending: q.Ascending, From: from, Offset: q.Offset, Limit: q.Limit})
}

// counts has an element for every state.
func (s entryStore) counts(ctx context.Context, process, jobType string) (map[State]int64, error) {
	q := Query{Process: process, Type: jobType}
	found, err := s.Counts(ctx, q.filter())
	if err != nil {
		return nil, err
	}
	counts := map[State]int64{}
	for _, state := range States() {
		counts[state] = found[string(state)]
	}
	return counts, nil
}

func keysOf(listed []storage.Listed) []string {
	keys := make([]string, len(listed))
	for i, record := range listed {
		keys[i] = record.Key
	}
	return keys
}
