// Package pgxdb implements pgsql.DB on a pgx pool.
package pgxdb

import (
	"cmp"
	"context"
	"errors"
	"net"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/goconsumer/consumer/internal/base/mask"
	"github.com/goconsumer/consumer/internal/base/poolsize"
	"github.com/goconsumer/consumer/internal/pgsql"
)

// DefaultPoolSize applies unless a URL has a parameter such as pool_max_conns.
const DefaultPoolSize = 8

// DB is a pgsql.DB.
type DB struct {
	*source
	use Use
}

// source is what the views of a DB have in common.
type source struct {
	pool   *pgxpool.Pool
	schema string
	// qualified maps a statement that has pgsql.SchemaPrefix to its text with the real schema.
	qualified sync.Map

	// These are nil on an application's pool. servers is also nil for a single server.
	budget   *budget
	limiter  *poolsize.Limiter
	servers  *serverList
	watchdog *watchdog
	// open ends with Close.
	open  context.Context
	close context.CancelFunc

	// backends has the process ids of the pool's tuned sessions.
	backends sync.Map
	// Listen sets these.
	announcements atomic.Int64
	isListening   atomic.Bool

	vacuumer   vacuumer
	needsShare atomic.Bool
	// direct is the latest result of IsDirect.
	direct atomic.Bool
	// lateReplyAt is when a reply last came after its deadline, or nil.
	lateReplyAt atomic.Pointer[time.Time]
}

var _ pgsql.DB = (*DB)(nil)

// New uses a pool, which stays the caller's. The schema may be "".
func New(pool *pgxpool.Pool, schema string) *DB {
	return &DB{source: &source{pool: pool, schema: schema}}
}

// PoolConfig is ParseURL for a pool of this package. MaxConns is 0 if the URL sets no size.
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
	config.MaxConns = int32(size)
	return config, TakeSchema(connection), nil
}

// Open returns a DB with a pool of its own, without connecting. The caller closes it.
func Open(url string) (*DB, error) {
	config, schema, err := PoolConfig(url)
	if err != nil {
		return nil, err
	}
	return OpenConfig(config, schema)
}

// OpenConfig is Open for a config, which it does not change. The DB opens at most config.MaxConns
// connections, including that of Listen. If that is 0, it takes a share of the server's limit; see learnShare.
func OpenConfig(config *pgxpool.Config, schema string) (*DB, error) {
	config = config.Copy()
	config.MinConns = 0
	config.MinIdleConns = 0
	config.MaxConnIdleTime = time.Hour // The limiter decides when a connection is spare.
	config.HealthCheckPeriod = time.Hour
	config.ConnConfig.OnNotification = nil // An application's callback would take our notifications.
	if config.ConnConfig.DefaultQueryExecMode == pgx.QueryExecModeCacheStatement && config.ConnConfig.DescriptionCacheCapacity > 0 {
		config.ConnConfig.DefaultQueryExecMode = pgx.QueryExecModeCacheDescribe // Named statements collide behind a pooler.
	}
	s := &source{schema: schema, budget: &budget{size: int(config.MaxConns)}}
	if config.MaxConns == 0 {
		config.MaxConns = DefaultPoolSize
		s.budget.size = minListeningSize
		s.needsShare.Store(true)
	}
	if config.ShouldPing == nil {
		config.ShouldPing = s.shouldPing
	}
	beforeClose := config.BeforeClose
	config.BeforeClose = func(conn *pgx.Conn) {
		s.backends.Delete(conn.PgConn().PID())
		if beforeClose != nil {
			beforeClose(conn)
		}
	}
	drainBeforeClose(&config.ConnConfig.Config, &s.direct)
	if config.BeforeConnect != nil {
		config.BeforeConnect = FollowRotation(config.ConnConfig, config.BeforeConnect, func() { s.pool.Reset() })
	}
	s.servers = newServerList(config, func() { s.pool.Reset() })
	var err error
	s.pool, err = pgxpool.NewWithConfig(context.Background(), config)
	if err != nil {
		return nil, err
	}
	s.open, s.close = context.WithCancel(context.Background())
	s.limiter = poolsize.NewLimiter(growAfter, s.closeSpare)
	s.watchdog = newWatchdog(&DB{source: s, use: Urgent})
	return &DB{source: s}, nil
}

// For returns a view of db whose connections count towards another use.
func (db *DB) For(use Use) *DB { return &DB{source: db.source, use: use} }

// Close waits for the connections that are in use, and closes a pool of the DB's own.
func (db *DB) Close() {
	if db.budget == nil {
		return
	}
	db.close()
	db.limiter.Close()
	db.servers.close()
	db.pool.Close()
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
	return pgsql.InSchema(db.schema, sql)
}

// textOf is Qualify that remembers the texts which recur.
func (db *DB) textOf(statement pgsql.Statement) string {
	sql := statement.SQL
	if statement.Once {
		return db.Qualify(sql)
	}
	text, known := db.qualified.Load(sql)
	if !known {
		text = db.Qualify(sql)
		db.qualified.Store(sql, text)
	}
	return text.(string)
}

// Acquire implements pgsql.DB.
func (db *DB) Acquire(ctx context.Context) (pgsql.Conn, error) { return db.acquire(ctx) }

// WithConn calls use with a connection of the budget. direct is the result of IsDirect.
func (db *DB) WithConn(ctx context.Context, use func(conn *pgx.Conn, direct bool)) error {
	c, err := db.acquire(ctx)
	if err != nil {
		return err
	}
	defer c.Release()
	use(c.pooled.Conn(), c.session.isDirect)
	return nil
}

func (db *DB) acquire(ctx context.Context) (*conn, error) {
	if pgsql.IsUrgent(ctx) {
		db = db.For(Urgent)
	}
	defer db.watchdog.watch()()
	for {
		err := db.awaitTurn(ctx)
		if err != nil {
			return nil, err
		}
		pooled, err := db.pool.Acquire(ctx)
		if err == nil {
			return db.wrap(ctx, pooled)
		}
		tryAgain := ctx.Err() == nil && db.recoverFrom(ctx, err)
		db.endTurn()
		if !tryAgain {
			return nil, err
		}
	}
}

// recoverFrom reports whether another attempt to get a connection can succeed.
func (db *DB) recoverFrom(ctx context.Context, err error) bool {
	if db.budget == nil {
		return false
	}
	if pgsql.Code(err) == pgsql.CodeTooManyConnections {
		stat := db.pool.Stat()
		return db.budget.refused(int(stat.IdleConns()+stat.AcquiredConns()), int(stat.ConstructingConns()))
	}
	return db.servers.findAnother(ctx, err)
}

func (db *DB) wrap(ctx context.Context, pooled *pgxpool.Conn) (*conn, error) {
	c := &conn{db: db, pooled: pooled}
	err := c.loadSession(ctx)
	if err != nil {
		c.Release()
		return nil, err
	}
	db.learnShare(ctx, c)
	return c, nil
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
