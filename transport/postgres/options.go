package postgres

import (
	"cmp"
	"crypto/tls"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/transport"
)

// Options configures a driver, or one process on it. Zero fields take the stated defaults.
type Options struct {
	// Lease is how long a worker may be silent before it counts as crashed. The default is 15s, and
	// the minimum 1s.
	Lease time.Duration
	// Poll is the longest time between two looks for jobs that no notification has announced. The
	// default is 200ms.
	Poll time.Duration

	// Schema holds the tables. The default is the schema of the URL, or else the session's search_path.
	// It is ignored in a binding.
	Schema string
	// Pool limits all connections that the driver opens, for jobs, stores, leases and notifications. The
	// default is the URL's pool_max_conns. A value from either place is raised to at least 4. Without both, the limit is
	// a quarter of the user's or database's CONNECTION LIMIT, but from 2 to 8: a CONNECTION LIMIT of 20 gives 5.
	// Pool is ignored in a binding.
	Pool int
	// TLS makes TLS mandatory, and replaces the URL's TLS settings. Only Open uses it.
	TLS *tls.Config
	// Credentials supply the password of each new connection; see [transport.PasswordFunc]. Only Open reads them.
	Credentials *transport.Credentials `json:"-"`
}

func (o Options) withDefaults() Options {
	o.Lease = cmp.Or(max(o.Lease, 0), 15*time.Second)
	o.Poll = cmp.Or(max(o.Poll, 0), 200*time.Millisecond)
	o.Pool = max(o.Pool, 0)
	return o
}

func (o Options) check() error {
	if o.Lease < time.Second {
		return core.SetupKeyf("postgres.lease", "postgres.lease is %s: set at least 1s", o.Lease)
	}
	return nil
}
