package sqldb

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"
	"time"
)

// ErrLocked means that another session holds the lock.
var ErrLocked = errors.New("locked by another session")

// Lock names are scoped to the schema. The server ends a session that holds a lock and is
// silent for a minute, so a frozen or disconnected host cannot block the others for longer.
const (
	postgresLock = `SELECT pg_try_advisory_xact_lock(hashtextextended(concat('consumer:', current_schema(), ':', $1::text), 0))
		FROM set_config('idle_in_transaction_session_timeout', '60s', true)`
	mysqlLockName = `left(sha2(concat('consumer:', database(), ':', hex(?)), 256), 48)`
)

// Lock is a READ COMMITTED transaction that holds a named advisory lock.
type Lock struct {
	*sql.Tx
	conn    *sql.Conn
	dialect Dialect
	name    string
}

// TryLock begins a transaction that holds the named lock, or returns ErrLocked. The caller
// must call Release, also after Commit.
func (db *DB) TryLock(ctx context.Context, name string) (*Lock, error) {
	conn, err := db.Pool.Conn(ctx)
	if err != nil {
		return nil, err
	}
	l := &Lock{conn: conn, dialect: db.Dialect, name: name}
	if err := l.acquire(ctx); err != nil {
		l.Release()
		return nil, err
	}
	return l, nil
}

func (l *Lock) acquire(ctx context.Context) (err error) {
	query := postgresLock
	if l.dialect == MySQL {
		query = "SELECT get_lock(" + mysqlLockName + ", 0)"
		if _, err := l.conn.ExecContext(ctx, "SET @consumer_wait_timeout = @@wait_timeout, wait_timeout = 60"); err != nil {
			return err
		}
	}
	if l.Tx, err = l.conn.BeginTx(ctx, &sql.TxOptions{Isolation: sql.LevelReadCommitted}); err != nil {
		return err
	}
	var held bool
	if err := l.QueryRowContext(ctx, query, l.name).Scan(&held); err != nil || held {
		return err
	}
	return ErrLocked
}

// Release rolls back anything uncommitted and frees the lock.
func (l *Lock) Release() {
	if l.Tx != nil {
		_ = l.Rollback() // fails after Commit, or when the session has ended anyway
	}
	if l.dialect == MySQL { // its locks outlive transactions
		ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
		defer cancel()
		const release = "SET @consumer_released = release_lock(" + mysqlLockName + "), wait_timeout = @consumer_wait_timeout"
		if _, err := l.conn.ExecContext(ctx, release, l.name); err != nil {
			_ = l.conn.Raw(func(any) error { return driver.ErrBadConn }) // ends the session
		}
	}
	_ = l.conn.Close()
}
