package combination

import (
	"context"
	"errors"
	"log/slog"
	"strings"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/database"
	"github.com/goconsumer/consumer/database/postgres"
	"github.com/goconsumer/consumer/integration/internal/e2e"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/feature/workflow"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/testsql"
	"github.com/goconsumer/consumer/internal/wiring"
	"github.com/goconsumer/consumer/transport/all"
)

// joinTransactions makes two of each three cancellations, submissions and relayed publishes calls of WithTx.
// The queues and the stores must be in one PostgreSQL database.
func (s *scenario) joinTransactions() {
	seen := map[action]int{}
	for i, next := range s.steps {
		canJoin := next.action == actOutbox || next.action == actCancel || next.action == actSubmit
		s.steps[i].inTx = canJoin && seen[next.action]%3 != 2
		seen[next.action]++
	}
}

// application makes the calls of a client from WithTx.
type application struct {
	*deployment
	service *wiring.Service
	queues  testsql.DB
}

// application opens it at the first call. Its config has the stores on the transport of the queues, and no
// outbox. The hosts reach the same tables through a proxy for each store.
func (c *client) application() *application {
	d := c.env.(*deployment)
	if d.app != nil {
		return d.app
	}
	edits := strings.NewReplacer("transport: records", "transport: pg", "transport: keys", "transport: pg", "outbox: {database: main}", "")
	cfg, err := config.Parse(d.ConfigFile, []byte(edits.Replace(d.ReadConfig())), config.Options{Transports: all.Transports()})
	testenv.Must(d.T, err)
	service, err := wiring.Open(cfg, wiring.Options{Transports: all.Transports(), Logger: slog.New(slog.DiscardHandler), Databases: sqlOptions()})
	testenv.Must(d.T, err)
	d.T.Cleanup(service.Close)
	d.app = &application{deployment: d, service: service, queues: d.Broker.(*e2e.Postgres).DB}
	return d.app
}

// publish also cancels the job in a transaction that it rolls back, which must leave the job alone.
func (a *application) publish(ctx context.Context, process string, out core.Outgoing) error {
	err := a.commit(ctx, func(tx database.Tx) error {
		return errors.Join(a.service.Outbox.Publish(ctx, tx, process, []core.Outgoing{out})...)
	})
	if err != nil {
		return err
	}
	tx, err := a.queues.Pool.BeginTx(ctx, nil)
	if err != nil {
		return err
	}
	_ = a.service.Inserts.CancelInTx(ctx, postgres.Tx(tx), process, out.Job.ID) // The job may have finished.
	return tx.Rollback()
}

func (a *application) cancel(ctx context.Context, process, id string) error {
	return a.commit(ctx, func(tx database.Tx) error { return a.service.Inserts.CancelInTx(ctx, tx, process, id) })
}

func (a *application) submit(ctx context.Context, definition workflow.Definition) error {
	flows, err := a.service.Workflows.Ready()
	if err != nil {
		return err
	}
	return a.commit(ctx, func(tx database.Tx) error {
		_, err := flows.Submitter.SubmitInTx(ctx, tx, definition)
		return err
	})
}

// commit makes a call in a transaction. It returns once the hosts have carried out the call, so that the model can
// take it for one without a transaction.
func (a *application) commit(ctx context.Context, call func(database.Tx) error) error {
	a.planned.Wait()
	tx, err := a.queues.Pool.BeginTx(ctx, nil)
	if err != nil {
		return err
	}
	defer tx.Rollback()
	if err := call(postgres.Tx(tx)); err != nil {
		return err
	}
	if err := tx.Commit(); err != nil {
		return err
	}
	e2e.Eventually(a.T, time.Minute, "the hosts have carried out a transaction's call", func() bool {
		return a.queues.IsEmpty("consumer_job_requests") && a.queues.IsEmpty("consumer_jobs WHERE NOT reviewed AND NOT direct")
	})
	return nil
}
