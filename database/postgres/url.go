package postgres

import (
	"context"
	"database/sql/driver"
	"strings"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/stdlib"
)

// connector connects without search_path if PgBouncer refuses that startup parameter.
// DB.SearchPath still applies it to each transaction.
type connector struct {
	driver.Connector
	withoutSearchPath driver.Connector
}

func newConnector(config *pgx.ConnConfig, options []stdlib.OptionOpenDB) connector {
	plain := config.Copy()
	delete(plain.RuntimeParams, "search_path")
	return connector{stdlib.GetConnector(*config, options...), stdlib.GetConnector(*plain, options...)}
}

func (c connector) Connect(ctx context.Context) (driver.Conn, error) {
	conn, err := c.Connector.Connect(ctx)
	if err != nil && strings.Contains(err.Error(), "unsupported startup parameter: search_path") {
		return c.withoutSearchPath.Connect(ctx)
	}
	return conn, err
}
