package postgres

import (
	"fmt"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/pgsql/pgxdb"
	"github.com/goconsumer/consumer/transport"
	"github.com/goconsumer/consumer/transport/schema"
)

// Transport makes PostgreSQL selectable in a config file.
func Transport() transport.Transport {
	return transport.Transport{
		Name:          "postgres",
		Title:         "PostgreSQL",
		Schemes:       []string{"postgres", "postgresql"},
		QueueName:     schema.Pattern(`^\P{Cc}{1,255}$`, "must be 1 to 255 characters without control characters"),
		Credentials:   true,
		CheckURL:      checkURL,
		Keys:          []schema.Key{{Name: "postgres", Keys: configKeys(), Doc: "Options of a process on PostgreSQL."}},
		Configure:     configure,
		DeadLetterCap: true,
		Traits:        transport.Traits{HostsTables: true, Keyed: true},
		Open: func(e transport.Endpoint) (core.Driver, error) {
			return Open(e.URL, Options{TLS: e.TLS, Credentials: e.Credentials})
		},
	}
}

// checkURL validates a transport URL. The error completes a sentence that starts with the URL's name.
// It never contains the password.
func checkURL(url string) error {
	_, _, err := pgxdb.ParseURL(url)
	if err != nil {
		return fmt.Errorf("is invalid: %w", err)
	}
	return nil
}

func configKeys() []schema.Key {
	defaults := Options{}.withDefaults()
	return []schema.Key{
		{Name: "lease", Type: schema.Duration(time.Second), Default: defaults.Lease,
			Doc: "A worker that is silent for this long counts as crashed, and its jobs are requeued."},
		{Name: "poll", Type: schema.Duration(time.Millisecond), Default: defaults.Poll,
			Doc: "Polling interval for jobs that arrive without a notification, such as behind PgBouncer."},
	}
}

func configure(p transport.Process) any {
	return Options{
		Lease: transport.Get[time.Duration](p, "postgres.lease"),
		Poll:  transport.Get[time.Duration](p, "postgres.poll"),
	}
}
