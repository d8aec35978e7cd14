package broker

import (
	"cmp"
	"context"
	"crypto/tls"
	"math"
	"slices"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/goconsumer/consumer/internal/base/secret"
	"github.com/goconsumer/consumer/internal/pgsql"
	"github.com/goconsumer/consumer/internal/pgsql/pgxdb"
)

// Database is one schema of a server. Its pools are views of a driver's one budget of connections.
// Slow work of one kind cannot use it up.
type Database struct {
	// Address names the server in errors.
	Address string
	// Schema is empty if the search_path decides.
	Schema string

	// Shared serves publishers and commands. It is the application's pool, or else the same as work.
	Shared *pgxdb.DB
	// Work serves claims and settlements.
	Work *pgxdb.DB
	// Stores goes on while a lock on the table of jobs holds up the others.
	Stores *pgxdb.DB
	// Leases serves renewals.
	Leases *pgxdb.DB

	verifying  chan struct{} // a lock, of capacity 1, that guards verifiedAt
	verifiedAt time.Time
}

// Open does not connect. application may be nil, and a size of 0 is the default.
func Open(config *pgxpool.Config, application *pgxpool.Pool, schema string, size int) (*Database, error) {
	config = config.Copy()
	config.MaxConns = int32(min(size, math.MaxInt32))
	db, err := pgxdb.OpenConfig(config, schema)
	if err != nil {
		return nil, err
	}
	p := &Database{
		Address: db.Address(), Schema: schema, verifying: make(chan struct{}, 1),
		Shared: db, Work: db, Stores: db.For(pgxdb.Stores), Leases: db.For(pgxdb.Urgent),
	}
	if application != nil {
		p.Shared = pgxdb.New(application, schema)
	}
	return p, nil
}

// UseCredentials makes each connection ask for its login and certificates. config was parsed from url.
func UseCredentials(config *pgxpool.Config, url string, credentials *secret.Credentials, settings *tls.Config) {
	fromURL := pgxdb.BeforeConnect(url, config.ConnConfig, credentials)
	config.BeforeConnect = fromURL
	if settings == nil {
		return
	}
	requireTLS(&config.ConnConfig.Config, settings)
	config.BeforeConnect = func(ctx context.Context, connection *pgx.ConnConfig) error {
		err := fromURL(ctx, connection)
		requireTLS(&connection.Config, credentials.TLS(ctx, settings))
		return err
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

// verifiedFor lets the sources that start together share one check of the schema.
const verifiedFor = time.Second

// Verify returns a *core.SetupError if the tables are missing or closed to this user.
func (db *Database) Verify(ctx context.Context) error {
	select {
	case db.verifying <- struct{}{}:
		defer func() { <-db.verifying }()
	case <-ctx.Done():
		return db.Wrap("check the tables", ctx.Err())
	}
	if time.Since(db.verifiedAt) < verifiedFor {
		return nil
	}
	err := pgsql.Verify(ctx, db.Work, pgsql.Queues)
	if err == nil {
		db.verifiedAt = time.Now()
	}
	return db.WrapSetup("check the tables", err)
}
