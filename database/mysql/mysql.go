// Package mysql connects the outbox and SQL dead letters to MySQL and MariaDB.
package mysql

import (
	"cmp"
	"database/sql"
	"errors"
	"fmt"
	"net"
	"net/url"
	"strings"
	"time"

	"github.com/go-sql-driver/mysql"

	"github.com/goconsumer/consumer/database"
	"github.com/goconsumer/consumer/internal/sqldb"
)

// Driver opens the mysql:// and mariadb:// URLs of a config file.
func Driver() database.Driver { return database.Driver{Dialect: database.MySQL, Open: Open} }

// Open returns a pool for mysql://user:password@host:port/database. Query parameters are
// those of go-sql-driver/mysql, such as tls=true. It connects on first use.
func Open(url string) (*database.DB, error) {
	config, err := parseURL(url)
	if err != nil {
		return nil, err
	}
	connector, err := mysql.NewConnector(config)
	if err != nil {
		return nil, err
	}
	return New(sqldb.NewPool(connector)), nil
}

// New uses an existing pool, whose character set must be utf8mb4.
func New(pool *sql.DB) *database.DB { return &database.DB{Pool: pool, Dialect: database.MySQL} }

// Tx adapts a transaction for publishing through the outbox.
func Tx(tx *sql.Tx) database.Tx { return database.NewTx(database.MySQL, tx) }

func parseURL(text string) (*mysql.Config, error) {
	u, err := url.Parse(text)
	if err != nil || u.Hostname() == "" || len(u.Path) < 2 { // err would quote the password
		return nil, errors.New("invalid MySQL URL: write mysql://user:password@host:port/database and percent-encode special characters")
	}
	if u.Query().Has("strict") { // the driver panics on it
		return nil, errors.New("invalid MySQL URL: parameter strict is not supported")
	}
	address := net.JoinHostPort(u.Hostname(), cmp.Or(u.Port(), "3306"))
	config, err := mysql.ParseDSN("tcp(" + address + ")/?" + strings.ReplaceAll(u.RawQuery, "/", "%2F"))
	if err != nil {
		return nil, fmt.Errorf("invalid MySQL URL: %w", err)
	}
	config.User, config.DBName = u.User.Username(), u.Path[1:]
	config.Passwd, _ = u.User.Password()
	config.Timeout = cmp.Or(config.Timeout, 10*time.Second)
	config.Logger = &mysql.NopLogger{} // it would write to stderr; callers log the returned errors
	return config, nil
}
