package postgres

import (
	"cmp"
	"context"
	"crypto/tls"
	"math"
	"slices"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/goconsumer/consumer/internal/pgsql/pgxdb"
)

// sidePoolSize is the default of Options.Pool beside an application's pool.
const sidePoolSize = 4

// pools are a driver's connections, separated so that slow work cannot stall urgent work.
type pools struct {
	shared *pgxdb.DB // publishers and commands; the application's pool, or else the same as work
	work   *pgxdb.DB // claims and settlements
	stores *pgxdb.DB // they go on while a lock on the table of jobs fills the others
	leases *pgxdb.DB // one connection, for renewals
}

// openPools does not connect. application may be nil.
func openPools(config *pgxpool.Config, application *pgxpool.Pool, options Options) (pools, error) {
	var p pools
	for pool, size := range map[**pgxdb.DB]int{&p.work: options.Pool, &p.stores: options.Pool, &p.leases: 1} {
		db, err := openPool(config, size, options.Schema)
		if err != nil {
			p.closePools()
			return pools{}, err
		}
		*pool = db
	}
	p.shared = p.work
	if application != nil {
		p.shared = pgxdb.New(application, options.Schema)
	}
	return p, nil
}

func openPool(config *pgxpool.Config, size int, schema string) (*pgxdb.DB, error) {
	config = config.Copy()
	config.MaxConns = int32(min(size, math.MaxInt32))
	config.MinConns = 0
	config.MinIdleConns = 0
	config.ConnConfig.OnNotification = nil // an application's callback would take the driver's notifications
	if config.ConnConfig.DefaultQueryExecMode == pgx.QueryExecModeCacheStatement && config.ConnConfig.DescriptionCacheCapacity > 0 {
		config.ConnConfig.DefaultQueryExecMode = pgx.QueryExecModeCacheDescribe // named statements collide behind a pooler
	}
	pool, err := pgxpool.NewWithConfig(context.Background(), config)
	if err != nil {
		return nil, err
	}
	return pgxdb.New(pool, schema), nil
}

func (p pools) closePools() {
	for _, db := range []*pgxdb.DB{p.work, p.stores, p.leases} {
		if db != nil {
			db.Pool().Close()
		}
	}
}

// requireTLS gives every host of a config these TLS settings, and removes its plain-text alternative.
func requireTLS(config *pgconn.Config, settings *tls.Config) {
	forHost := func(host string) *tls.Config {
		own := settings.Clone()
		own.ServerName = cmp.Or(own.ServerName, host)
		return own
	}
	hosts := append([]*pgconn.FallbackConfig{{Host: config.Host, Port: config.Port}}, config.Fallbacks...)
	hosts = slices.CompactFunc(hosts, func(a, b *pgconn.FallbackConfig) bool { return a.Host == b.Host && a.Port == b.Port })
	for _, host := range hosts {
		host.TLSConfig = forHost(host.Host)
	}
	config.TLSConfig = hosts[0].TLSConfig
	config.Fallbacks = hosts[1:]
}
