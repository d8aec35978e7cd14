package outbox

import (
	"context"
	"time"

	"github.com/goconsumer/consumer/internal/sqldb"
)

const (
	// fullPollInterval is how often an idle relay polls in a transaction, which also notices a switchover.
	fullPollInterval = time.Second
	// glanceRest follows a failed glance, so that a session in which they cannot work does not fill the server's log.
	glanceRest = time.Minute
)

// glancer replaces most polls of an empty table on PostgreSQL by one statement. A transaction with our settings takes nine.
// In MySQL, a single statement can leave a transaction open.
type glancer struct {
	db *sqldb.DB
	// query names the schema, because the session may have another search_path. It is empty until learn has succeeded.
	query string
	// left is the number of glances until the next full poll.
	left     int
	failedAt time.Time
}

func (g *glancer) learn(ctx context.Context, tx *sqldb.Tx) error {
	if g.query != "" || g.db.Dialect != sqldb.Postgres {
		return nil
	}
	var schema string
	err := tx.Get(ctx, &schema, "SELECT relnamespace::regnamespace::text FROM pg_class WHERE oid = '"+table+"'::regclass")
	if err == nil {
		// min uses the index, whereas EXISTS would read all pages that deleted rows have left.
		g.query = "SELECT min(process) IS NULL FROM " + schema + "." + table
	}
	return err
}

// allow follows a full poll that has found no rows.
func (g *glancer) allow(pollInterval time.Duration) {
	if g.query != "" && pollInterval > 0 && time.Since(g.failedAt) > glanceRest {
		g.left = int(fullPollInterval/pollInterval) - 1
	}
}

// isStillEmpty is false if a full poll is needed. That poll reports any error.
func (g *glancer) isStillEmpty(ctx context.Context) (isEmpty bool) {
	if g.left <= 0 {
		return false
	}
	g.left--
	var args []any
	if g.db.QueryOption != nil {
		args = append(args, g.db.QueryOption)
	}
	if g.db.Pool.QueryRowContext(ctx, g.query, args...).Scan(&isEmpty) != nil {
		g.failedAt = time.Now()
	}
	if !isEmpty {
		g.left = 0
	}
	return isEmpty
}
