package tracking

import (
	"github.com/goconsumer/consumer/internal/pgsql"
	"github.com/goconsumer/consumer/internal/recordstore"
	"github.com/goconsumer/consumer/internal/recordstore/memstore"
	"github.com/goconsumer/consumer/internal/recordstore/pgstore"
)

// Store holds tracked jobs. [NewPostgresStore], [NewMemoryStore] and NewTrackingStore of package transport/redis return
// one for consumer.WithTracking. Programs neither implement it nor call its methods.
type Store interface{ recordstore.Backend }

// postgresDriver keeps pgx out of the programs that do not use it.
type postgresDriver interface {
	StoreDB() pgsql.DB
}

// NewPostgresStore returns a store in the database and schema of a *Driver of package transport/postgres, which the caller closes.
// `consumer db migrate` creates its tables. It does not contact the server.
func NewPostgresStore(driver postgresDriver) Store { return pgstore.New(driver.StoreDB()) }

// NewMemoryStore returns a store for one OS process. It loses its contents, including cancel
// markers, when the program exits. Above 64 MiB it forgets the oldest jobs, successes first and unfinished ones last.
func NewMemoryStore() Store { return memstore.New(64 << 20) }
