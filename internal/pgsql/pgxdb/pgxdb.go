// Package pgxdb implements pgsql.DB on a pgx pool.
package pgxdb

import (
	"cmp"
	"context"
	"errors"
	"net"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/goconsumer/consumer/internal/mask"
	"github.com/goconsumer/consumer/internal/pgsql"
)

// DefaultPoolSize applies unless a URL has a parameter such as pool_max_conns.
const DefaultPoolSize = 8

// DB is a pgsql.DB.
type DB struct {
	pool      *pgxpool.Pool
	schema    string
	qualified sync.Map // the text of a statement, by that with pgsql.SchemaPrefix
}

var _ pgsql.DB = (*DB)(nil)

// New uses a pool, which stays the caller's. The schema may be "".
func New(pool *pgxpool.Pool, schema string) *DB { return &DB{pool: pool, schema: schema} }

// PoolConfig is ParseURL for a pool of this package.
func PoolConfig(url string) (config *pgxpool.Config, schema string, err error) {
	connection, size, err := ParseURL(url)
	if err != nil {
		return nil, "", err
	}
	config, err = pgxpool.ParseConfig("")
	if err != nil {
		return nil, "", errors.New(mask.URL(err.Error()))
	}
	connection.RuntimeParams["application_name"] = cmp.Or(connection.RuntimeParams["application_name"], "consumer")
	config.ConnConfig = connection
	config.MaxConns = int32(cmp.Or(size, DefaultPoolSize))
	config.MaxConnIdleTime = time.Minute
	return config, TakeSchema(connection), nil
}

// Open returns a DB with a pool of its own, without connecting. Close that through Pool.
func Open(url string) (*DB, error) {
	config, schema, err := PoolConfig(url)
	if err != nil {
		return nil, err
	}
	pool, err := pgxpool.NewWithConfig(context.Background(), config)
	if err != nil {
		return nil, err
	}
	return New(pool, schema), nil
}

// Pool returns the connection pool.
func (db *DB) Pool() *pgxpool.Pool { return db.pool }

// Schema implements pgsql.DB.
func (db *DB) Schema() string { return db.schema }

// Address implements pgsql.DB.
func (db *DB) Address() string {
	config := db.pool.Config().ConnConfig
	return net.JoinHostPort(config.Host, strconv.Itoa(int(config.Port))) + "/" + cmp.Or(config.Database, config.User)
}

// Qualify replaces pgsql.SchemaPrefix in a statement.
func (db *DB) Qualify(sql string) string {
	return strings.ReplaceAll(sql, pgsql.SchemaPrefix, pgsql.Qualify(db.schema, ""))
}

// qualifyCached is Qualify for a text that recurs.
func (db *DB) qualifyCached(sql string) string {
	text, known := db.qualified.Load(sql)
	if !known {
		text = db.Qualify(sql)
		db.qualified.Store(sql, text)
	}
	return text.(string)
}

// Acquire implements pgsql.DB.
func (db *DB) Acquire(ctx context.Context) (pgsql.Conn, error) {
	pooled, err := db.pool.Acquire(ctx)
	if err != nil {
		return nil, err
	}
	direct, err := IsDirect(ctx, pooled.Conn())
	if err != nil {
		pooled.Release()
		return nil, err
	}
	return &conn{db: db, pooled: pooled, prepares: direct}, nil
}

const directKey = "consumer.direct"

// IsDirect reports whether a connection has a server session of its own. Behind a pooler, other clients
// would meet its prepared statements and its LISTEN. A pooler gives its clients a process id of its own.
func IsDirect(ctx context.Context, conn *pgx.Conn) (bool, error) {
	notes := conn.PgConn().CustomData()
	direct, known := notes[directKey].(bool)
	if known {
		return direct, nil
	}
	var pid int64
	err := conn.QueryRow(ctx, "SELECT pg_backend_pid()", pgx.QueryExecModeExec).Scan(&pid)
	if err != nil {
		return false, err
	}
	direct = pid == int64(conn.PgConn().PID())
	notes[directKey] = direct
	return direct, nil
}
