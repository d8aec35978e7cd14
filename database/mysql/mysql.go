// Package mysql, for applications, connects the outbox and SQL dead letters to MySQL and MariaDB.
package mysql

import (
	"cmp"
	"context"
	"database/sql"
	"fmt"
	"sync"

	"github.com/go-sql-driver/mysql"

	"github.com/goconsumer/consumer/database"
	"github.com/goconsumer/consumer/internal/base/secret"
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
	db := &database.DB{Dialect: database.MySQL, Credentials: new(secret.Credentials)}
	logIn := beforeConnect(url, config.Clone(), db)
	rotating := newRotatingConnector(logIn)
	err = config.Apply(mysql.BeforeConnect(rotating.beforeConnect))
	if err != nil {
		return nil, err
	}
	rotating.Connector, err = mysql.NewConnector(config)
	if err != nil {
		return nil, err
	}
	db.Pool = sqldb.NewPool(rotating, poolSize)
	return db, nil
}

// beforeConnect gives each connection the current user and password, and the current content of the TLS
// files that the URL names. first was parsed from url.
func beforeConnect(url string, first *mysql.Config, db *database.DB) connectHook {
	// The caller of Open may replace the credentials until the first connection.
	follow := sync.OnceValues(func() (*secret.Credentials, *secret.Source[*mysql.Config]) {
		credentials := cmp.Or(db.Credentials, new(secret.Credentials))
		return credentials, secret.Follow(credentials, url, first, func(url string) (*mysql.Config, error) {
			config, _, err := parseURL(url)
			return config, err
		})
	})
	return func(ctx context.Context, config *mysql.Config) (err error) {
		credentials, source := follow()
		latest := source.Latest(ctx)
		config.User = latest.User
		config.TLS = latest.TLS
		config.Passwd, err = credentials.Password(ctx, latest.Passwd)
		return err
	}
}

// New uses an existing pool. Connections return to it with their session settings unchanged.
func New(pool *sql.DB) *database.DB { return &database.DB{Pool: pool, Dialect: database.MySQL} }

// Tx adapts a transaction for publishing through the outbox.
func Tx(tx *sql.Tx) database.Tx { return database.NewTx(database.MySQL, tx) }
