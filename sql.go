package consumer

import (
	"context"
	"fmt"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/database"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/engineapi/jobrun"
	"github.com/goconsumer/consumer/internal/feature/workflow"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/shared/testdriver"
	"github.com/goconsumer/consumer/internal/wiring"
)

// WithTx returns a client whose changes happen if, and only if, tx commits. It needs no closing.
//
// It inserts jobs straight into a queue on PostgreSQL. There it can also [Client.Cancel] and [Client.SubmitWorkflow],
// and a duplicate of a unique job returns the first job's id and no error. For any other queue it writes jobs to
// the outbox table, from which a relay publishes them. Every other change is [ErrInvalid], and reads do not see the transaction.
//
//	id, err := client.WithTx(database.PgxTx(tx)).Publish(ctx, "orders", "order.close", order)
func (c *Client) WithTx(tx database.Tx) *Client {
	return &Client{serviceHandle: c.serviceHandle, tx: &tx, queue: c.queue}
}

// joinedTx returns the client's transaction, or nil. Under package consumertest it has no tables, so its changes are made at once.
func joinedTx(c *Client) *database.Tx {
	if c.tx == nil {
		return nil
	}
	if service, err := wiring.ServiceOf(c); err == nil && service.TxRecorder != nil {
		return nil
	}
	return c.tx
}

// FinishInTx ends the job of a handler inside tx, so that the handler's writes happen exactly once. If
// tx commits, the job has succeeded and does not run again, whatever the handler returns. The queue must
// be on the PostgreSQL transport, in the database of tx.
//
// Call it last before the commit, with the handler's context. After an error, roll back and return it.
//
//	if err := consumer.FinishInTx(ctx, database.PgxTx(tx)); err != nil {
//		return err
//	}
//	return tx.Commit(ctx)
func FinishInTx(ctx context.Context, tx database.Tx) error {
	if isUnderTest(ctx) {
		return nil
	}
	if tx.Exec == nil || tx.Dialect != database.Postgres {
		return fmt.Errorf("%w: FinishInTx needs a transaction from postgres.Tx or postgres.PgxTx", ErrInvalid)
	}
	err := workflow.KeepSkipsInTx(ctx, tx.Exec)
	if err != nil {
		return fmt.Errorf("finish the job: %w", err)
	}
	return jobrun.FinishInTx(ctx, tx.Exec)
}

// isUnderTest reports whether package consumertest runs the handler, on a broker in memory.
func isUnderTest(ctx context.Context) bool {
	service := wiring.FromContext(ctx)
	if service == nil {
		return testdriver.FromContext(ctx) != nil
	}
	return service.TxRecorder != nil
}

// The options that pass a pool. They name it in the config.
const (
	outboxOption         = "WithOutbox"
	sqlDeadLettersOption = "WithSQLDeadLetters"
)

// WithOutbox makes a Worker relay the outbox table of db, for all queues. The pool stays yours.
//
//go:noinline
func WithOutbox(db *database.DB) Option {
	return extension(func(o *opener) { o.databases.Given[outboxOption] = db })
}

// WithOutboxPollInterval sets the longest time between two reads of an idle outbox. The
// default is 100 ms.
func WithOutboxPollInterval(interval time.Duration) Option {
	return func(s *settings) { s.pollInterval = interval }
}

// WithSQLDeadLetters keeps the dead letters of a Worker's queues in db instead of at the
// broker, and makes a Client read them there. The pool stays yours.
//
//go:noinline
func WithSQLDeadLetters(db *database.DB) Option {
	return extension(func(o *opener) { o.databases.Given[sqlDeadLettersOption] = db })
}

// WithDatabaseDrivers lets [LoadWorker] and [LoadClient] open the databases of the config
// file. Pass postgres.Driver(), mysql.Driver() or both.
//
//go:noinline
func WithDatabaseDrivers(drivers ...database.Driver) Option {
	return extension(func(o *opener) { o.databases.Drivers = append(o.databases.Drivers, drivers...) })
}

// configureSQL applies and checks the options of this file.
func (o *opener) configureSQL(cfg *config.Config, role host.Role) error {
	for option, db := range o.databases.Given {
		if db == nil || db.Pool == nil {
			return core.Setupf("%s: the database is nil", option)
		}
	}
	if db := o.databases.Given[outboxOption]; db != nil {
		cfg.Outbox = config.Outbox{Database: config.Database{Name: outboxOption, Dialect: db.Dialect}, PollInterval: config.DefaultPollInterval}
	}
	for _, process := range cfg.Processes {
		o.useSQLDeadLetters(process)
	}
	if role == host.RoleClient {
		return nil
	}
	for name, queue := range o.queues {
		if queue.DeadLetter != (DeadLetterConfig{}) && cfg.Process(name).DeadLetter.Driver == config.DeadSQL {
			return core.Setupf("queue %s: DeadLetter cannot be combined with WithSQLDeadLetters", name)
		}
	}
	if o.pollInterval == 0 {
		return nil
	}
	if err := checkValue("WithOutboxPollInterval", "outbox.poll_interval", o.pollInterval); err != nil {
		return core.Setupf("%s", err)
	}
	if cfg.Outbox == (config.Outbox{}) {
		return core.Setupf("WithOutboxPollInterval requires WithOutbox, or an outbox in the config file")
	}
	cfg.Outbox.PollInterval = o.pollInterval
	return nil
}

func (o *opener) useSQLDeadLetters(process *config.Process) {
	if db := o.databases.Given[sqlDeadLettersOption]; db != nil {
		process.DeadLetter.Driver = config.DeadSQL
		process.DeadDatabase = config.Database{Name: sqlDeadLettersOption, Dialect: db.Dialect}
	}
}
