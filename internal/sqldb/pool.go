package sqldb

import (
	"database/sql"
	"database/sql/driver"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"
)

// minPoolSize leaves one connection free beside LISTEN and two batches whose broker hangs.
const minPoolSize = 4

// NewPool returns a pool that keeps enough idle connections for a busy relay. A size of 0
// sets no limit.
func NewPool(connector driver.Connector, size int) *sql.DB {
	pool := sql.OpenDB(connector)
	pool.SetMaxIdleConns(12)
	pool.SetMaxOpenConns(size)
	pool.SetConnMaxIdleTime(time.Minute)
	pool.SetConnMaxLifetime(5 * time.Minute) // a pool that only reads must follow a switchover too
	return pool
}

// Params are the URL parameters that a driver does not know and would send to the server as
// session settings.
type Params map[string]string

// Take removes all spellings of a parameter, ignoring case. It returns the last one that has
// a value.
func (p Params) Take(spellings ...string) (name, value string) {
	for _, spelling := range spellings {
		for _, key := range slices.Sorted(maps.Keys(p)) {
			if !strings.EqualFold(key, spelling) {
				continue
			}
			if p[key] != "" {
				name, value = key, p[key]
			}
			delete(p, key)
		}
	}
	return name, value
}

// TakeClientOptions removes the parameters that configure other client libraries. It returns
// the pool size that they ask for, or 0.
func (p Params) TakeClientOptions() (poolSize int, err error) {
	p.Take(
		"serverVersion", "charset", // Doctrine
		"pgbouncer", "pool_timeout", "socket_timeout", "statement_cache_size", // Prisma
		"encoding", "reconnect", "prepared_statements", "checkout_timeout", // Rails
		"useUnicode", "characterEncoding", "serverTimezone", "autoReconnect", "allowPublicKeyRetrieval", "prepareThreshold", // JDBC
		"keepalives", "keepalives_idle", "keepalives_interval", "keepalives_count", "fallback_application_name", // libpq
		"pool_min_conns", "pool_min_idle_conns", "pool_max_conn_lifetime", "pool_max_conn_lifetime_jitter", // pgxpool
		"pool_max_conn_idle_time", "pool_health_check_period", "pool_ping_timeout",
		"supa", // Supabase
	)
	name, value := p.Take("pool", "connection_limit", "pool_max_conns")
	if name == "" {
		return 0, nil
	}
	poolSize, err = strconv.Atoi(value)
	if err != nil || poolSize < 1 {
		return 0, fmt.Errorf("parameter %s must be a positive number", name)
	}
	return max(poolSize, minPoolSize), nil
}
