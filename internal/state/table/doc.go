// Package table lets a feature write its rules once, for PostgreSQL and for memory.
//
// A feature declares each table as a struct, and creates it in a migration of package pgsql:
//
//	type bucket struct {
//		Key       string    `db:"key,key"`
//		NextStart time.Time `db:"next_start"`
//		ExpiresAt time.Time `db:"expires_at"`
//	}
//
//	var buckets = table.New[bucket]("consumer_rate_limits")
//
// Its rules are a function of a [Tx]. They lock what they change, and then read and write single rows
// or ranges of an index. They handle no errors: a failure of the database ends the function, and undoes
// its writes. It may then be called again. So rules must have no other effect than their writes and their result.
//
// On PostgreSQL, locks, loads and writes wait for the next read that needs the server, and travel with
// it. Lock, Load, Get and Put on any number of rows therefore take two round trips, with the commit. Where
// one statement does better than that, rules can ask [Tx.HasSQL] and send their own.
// Locks and rows bring the time with them, so [Tx.Now] costs nothing after one of those.
//
// # Columns
//
//	string         text COLLATE "C" NOT NULL
//	int, uint64    bigint NOT NULL
//	float64        double precision NOT NULL
//	bool           boolean NOT NULL
//	[]byte         bytea NOT NULL; nobody may change the slice afterwards
//	time.Time      timestamptz; the zero time is NULL
//	time.Duration  interval NOT NULL
//
// Times and durations are cut to microseconds. A string may hold any bytes; see pgsql.Text. An index entry
// of PostgreSQL has at most 2,700 bytes, so hash or cut the values from jobs in keys and indexes.
//
// A row is gone once the time in its column expires_at has come. [Expire] frees its space.
package table
