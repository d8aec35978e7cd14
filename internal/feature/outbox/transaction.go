package outbox

import (
	"cmp"
	"context"
	"net/url"
	"slices"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/database"
	"github.com/goconsumer/consumer/internal/brokerops"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/host"
)

// Publish writes jobs inside the caller's transaction: to their queue if that is a table of the same
// database, and otherwise to the outbox. It contacts no broker. Apart from tracking in that database, features see
// the jobs after the commit.
func (f *Feature) Publish(ctx context.Context, tx database.Tx, name string, jobs []core.Outgoing) []error {
	publisher, err := f.publisherIn(ctx, tx, name)
	if err != nil {
		return slices.Repeat([]error{err}, len(jobs))
	}
	f.Tracing.InjectAll(ctx, jobs)
	if f.Config().Tracking != nil {
		jobs = f.written.remember(name, jobs)
	}
	return publisher.PublishBatch(ctx, jobs)
}

func (f *Feature) publisherIn(ctx context.Context, tx database.Tx, name string) (*core.Publisher, error) {
	if tx.Exec == nil {
		return nil, host.Errorf(host.ErrInvalid, "the transaction is empty: create it with postgres.Tx, postgres.PgxTx or mysql.Tx")
	}
	process, err := f.Process(name)
	if err != nil {
		return nil, err
	}
	var inserter brokerops.Inserter
	if tx.Dialect == database.Postgres && !isElsewhere(f.Config(), process) {
		inserter, err = f.Connections.OpenInserter(process)
	}
	if err != nil { // No relay might ever read a row in the outbox.
		return nil, err
	}
	if inserter == nil {
		return core.NewPublisher(host.LimitSize(Port{Tx: tx, Process: name}, process), core.PublisherConfig{}), nil
	}
	port, err := inserter.InsertPort(f.Binding(process), tx.Exec)
	if err != nil {
		return nil, err
	}
	var extensions []core.Extension
	if f.Tracker != nil {
		if err := f.Publishers.VerifyProducer(ctx); err != nil {
			return nil, err
		}
		extensions = append(extensions, f.Tracker.Recorder.TxExtension(process.Name))
	}
	return f.Publishers.PublisherThrough(process, port, extensions), nil
}

// isElsewhere reports whether the config has an outbox in another database than the queue of a process.
// The application's transactions are then those of the outbox.
func isElsewhere(cfg *config.Config, process *config.Process) bool {
	if cfg.Outbox == (config.Outbox{}) {
		return false
	}
	endpoint, _ := host.FindEndpoint(cfg, process.Transport)
	queue := databaseOf(endpoint.URL)
	return queue == "" || queue != databaseOf(cfg.Outbox.Database.URL)
}

// databaseOf returns the server and the database in a URL, or "".
func databaseOf(address string) string {
	u, err := url.Parse(address)
	if err != nil || u.Host == "" {
		return ""
	}
	return u.Hostname() + ":" + cmp.Or(u.Port(), "5432") + u.Path
}
