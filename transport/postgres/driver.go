package postgres

import (
	"cmp"
	"context"

	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/notify"
	"github.com/goconsumer/consumer/internal/base/secret"
	"github.com/goconsumer/consumer/internal/pgsql/pgmigrate"
	"github.com/goconsumer/consumer/internal/pgsql/pgxdb"
	"github.com/goconsumer/consumer/transport/postgres/internal/broker"
	"github.com/goconsumer/consumer/transport/postgres/internal/consume"
	"github.com/goconsumer/consumer/transport/postgres/internal/doctor"
	"github.com/goconsumer/consumer/transport/postgres/internal/review"
)

// credentialsHolder keeps the embedded field unexported.
type credentialsHolder = secret.Holder

// Driver is one schema of a PostgreSQL database. Its sources and publishers share its connections, so
// their number does not depend on the number of queues. It is safe for concurrent use.
type Driver struct {
	credentialsHolder
	options      Options
	doctorLimits doctor.Limits
	// These hide their types, which lead to those of pgx; see "Weight" in DESIGN.md.
	db, group, unreviewed any
}

func dbOf(d *Driver) *broker.Database  { return d.db.(*broker.Database) }
func groupOf(d *Driver) *consume.Group { return d.group.(*consume.Group) }

var _ core.Driver = (*Driver)(nil)

// Open returns a driver for a URL such as postgres://app@localhost/shop?schema=jobs. It connects on
// first use. options apply to bindings that have none of their own.
func Open(url string, options Options) (*Driver, error) {
	config, schema, err := pgxdb.PoolConfig(url)
	if err != nil {
		return nil, core.Setupf("the URL of a postgres transport is invalid: %s", err)
	}
	options.Credentials = cmp.Or(options.Credentials, new(secret.Credentials))
	broker.UseCredentials(config, url, options.Credentials, options.TLS)
	options.Schema = cmp.Or(options.Schema, schema)
	options.Pool = cmp.Or(max(options.Pool, 0), int(config.MaxConns))
	return newDriver(config, nil, options)
}

// NewFromPool returns a driver for an application's pool, which stays the caller's. Publishers and commands use
// that pool. Workers and stores open a few connections with the same settings, so that handlers which
// use up the pool cannot stall them.
func NewFromPool(pool *pgxpool.Pool, options Options) (*Driver, error) {
	if pool == nil {
		return nil, core.Setupf("the pool of a postgres transport is nil")
	}
	return newDriver(pool.Config(), pool, options)
}

func newDriver(config *pgxpool.Config, application *pgxpool.Pool, options Options) (*Driver, error) {
	options = options.withDefaults()
	err := options.check()
	if err != nil {
		return nil, err
	}
	if options.Pool > 0 {
		options.Pool = max(options.Pool, pgxdb.MinPoolSize)
	}
	db, err := broker.Open(config, application, options.Schema, options.Pool)
	if err != nil {
		return nil, err
	}
	unreviewed := new(review.Search)
	d := &Driver{
		credentialsHolder: secret.Hold(options.Credentials),
		options:           options,
		doctorLimits:      doctor.DefaultLimits,
		db:                db,
		unreviewed:        unreviewed,
	}
	d.group = consume.NewGroup(db, d.Capabilities, unreviewed)
	return d, nil
}

// Capabilities returns the driver's capabilities, which do not depend on the server.
func (d *Driver) Capabilities() core.Capabilities {
	return core.Capabilities{
		Delay:         core.SupportNative,
		Priority:      core.SupportNative,
		OrderKey:      core.SupportEmulated,
		Keyed:         true,
		FullReceives:  true,
		CrashCount:    core.SupportNative,
		AtomicSettle:  core.SupportNative,
		DeadLetterCap: core.SupportNative,
		Notes: []string{
			"a worker that alone cannot reach the database for longer than its lease counts as crashed",
			"a failover to an asynchronous standby can lose the latest publishes and acknowledgements",
		},
	}
}

// Migrate creates or updates the tables and functions of the transport and the stores. Concurrent calls are safe.
// For goose or golang-migrate, "consumer db migrate --write" writes files that do the same.
func (d *Driver) Migrate(ctx context.Context) error {
	_, err := pgmigrate.Migrate(ctx, dbOf(d).Shared)
	return dbOf(d).WrapSetup("migrate", err)
}

// Close closes the driver's own connections. Close the sources and publishers first.
func (d *Driver) Close(ctx context.Context) error {
	groupOf(d).Stop()
	closed := make(chan struct{})
	go func() {
		defer close(closed)
		groupOf(d).Wait()
		dbOf(d).Work.Close()
	}()
	notify.Wait(ctx, closed)
	return nil
}

// resolve validates a binding and returns its options, or else the driver's.
func (d *Driver) resolve(b core.Binding) (Options, error) {
	options, err := core.OptionsOf(b, d.options)
	options = options.withDefaults()
	return options, cmp.Or(err, b.Validate(), options.check())
}
