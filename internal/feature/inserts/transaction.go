package inserts

import (
	"cmp"
	"net/url"

	"github.com/goconsumer/consumer/database"
	"github.com/goconsumer/consumer/internal/brokerops"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/host"
)

// Join returns an application's transaction on the tables of a process's queue. The result is nil if the config shows
// that the queue is not in the transaction's database.
func (f *Feature) Join(tx database.Tx, process *config.Process) (brokerops.Transaction, error) {
	if tx.Exec == nil {
		return nil, host.Errorf(host.ErrInvalid, "the transaction is empty: create it with postgres.Tx, postgres.PgxTx or mysql.Tx")
	}
	if tx.Dialect != database.Postgres || isElsewhere(f.Config(), process) {
		return nil, nil
	}
	inserter, err := f.Connections.OpenInserter(process)
	if err != nil || inserter == nil {
		return nil, err
	}
	return inserter.Join(brokerops.Tx{Exec: tx.Exec, Query: tx.Query}), nil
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
