// Package mysql, for applications, connects the outbox and SQL dead letters to MySQL and MariaDB.
package mysql

import (
	"database/sql"
	"fmt"

	"github.com/go-sql-driver/mysql"

	"github.com/goconsumer/consumer/database"
	"github.com/goconsumer/consumer/internal/sqldb"
)

// Driver opens the mysql:// and mariadb:// URLs of a config file.
func Driver() database.Driver { return database.Driver{Dialect: database.MySQL, Open: Open} }

// Open returns a pool for mysql://user:password@host:port/database. Query parameters are
// those of go-sql-driver/mysql, such as tls=true, and common ones of other clients, such as
// ssl-mode. It connects on first use.
func Open(url string) (*database.DB, error) {
	config, poolSize, err := parseURL(url)
	if err != nil {
		return nil, fmt.Errorf("invalid MySQL URL: %w", err)
	}
	connector, err := mysql.NewConnector(config)
	if err != nil {
		return nil, err
	}
	return New(sqldb.NewPool(connector, poolSize)), nil
}

// New uses an existing pool. Connections return to it with their session settings unchanged.
func New(pool *sql.DB) *database.DB { return &database.DB{Pool: pool, Dialect: database.MySQL} }

// Tx adapts a transaction for publishing through the outbox.
func Tx(tx *sql.Tx) database.Tx { return database.NewTx(database.MySQL, tx) }
