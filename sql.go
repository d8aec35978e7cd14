package consumer

import (
	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/database"
	"github.com/goconsumer/consumer/internal/config"
)

// WithTx returns a client that writes its jobs to the outbox table inside tx. A relay
// publishes them if tx commits. The client contacts no broker and needs no closing.
//
//	id, err := client.WithTx(postgres.Tx(tx)).Publish(ctx, "orders", "order.close", order)
func (c *Client) WithTx(tx database.Tx) *Client {
	return &Client{serviceHandle: c.serviceHandle, tx: &tx}
}

// WithOutbox makes a Worker relay the outbox table of db, for all queues. The pool stays yours.
func WithOutbox(db *database.DB) Option {
	return withDatabase("WithOutbox", db, func(cfg *config.Config, entry config.Database) {
		cfg.Outbox = config.Outbox{Database: entry, PollInterval: config.DefaultPollInterval}
	})
}

// WithSQLDeadLetters keeps the dead letters of a Worker's queues in db instead of at the
// broker. The pool stays yours.
func WithSQLDeadLetters(db *database.DB) Option {
	return withDatabase("WithSQLDeadLetters", db, func(cfg *config.Config, entry config.Database) {
		for _, process := range cfg.Processes {
			process.DeadLetter.Driver, process.DeadDatabase = config.DeadSQL, entry
		}
	})
}

// WithDatabaseDrivers lets [LoadWorker] and [LoadClient] open the databases of the config
// file. Pass postgres.Driver(), mysql.Driver() or both.
func WithDatabaseDrivers(drivers ...database.Driver) Option {
	return func(s *settings) { s.databases.Drivers = append(s.databases.Drivers, drivers...) }
}

// withDatabase adds a ready-made pool under the name of its option.
func withDatabase(option string, db *database.DB, use func(*config.Config, config.Database)) Option {
	return func(s *settings) {
		s.configure = append(s.configure, func(cfg *config.Config) error {
			if db == nil || db.Pool == nil {
				return core.Setupf("%s: the database is nil", option)
			}
			if s.databases.Given == nil {
				s.databases.Given = map[string]*database.DB{}
			}
			s.databases.Given[option] = db
			use(cfg, config.Database{Name: option, Dialect: db.Dialect})
			return nil
		})
	}
}
