package integration

import (
	"context"

	"github.com/goconsumer/consumer/internal/pgsql/pgmigrate"
	"github.com/goconsumer/consumer/internal/pgsql/pgxdb"
	"github.com/goconsumer/consumer/internal/testenv/testsql"
)

var postgresSpec = spec{
	name: "Postgres", word: "postgres", image: "postgres:18", port: "5432/tcp", program: "postgres and initdb",
	settings: func(string) map[string]string {
		return map[string]string{"POSTGRES_USER": "consumer", "POSTGRES_PASSWORD": "consumer"}
	},
	url:     func(address string) string { return "postgres://consumer:consumer@" + address + "/consumer" },
	version: postgresVersion,
	prepare: migratePostgres,
	run: func(string) (string, func(), error) {
		server, err := testsql.Run(testsql.Postgres) // it has a directory of its own
		if err != nil {
			return "", nil, err
		}
		return "postgres://test@" + server.Addr() + "/postgres", server.Close, nil
	},
}

func postgresVersion(ctx context.Context, url string) (string, error) {
	db, err := pgxdb.Open(url)
	if err != nil {
		return "", err
	}
	defer db.Close()
	var version string
	err = db.Pool().QueryRow(ctx, "SHOW server_version").Scan(&version)
	return "PostgreSQL " + version, err
}

// migratePostgres creates the tables of the transport and the stores.
func migratePostgres(ctx context.Context, url string) error {
	db, err := pgxdb.Open(url)
	if err != nil {
		return err
	}
	defer db.Close()
	_, err = pgmigrate.Migrate(ctx, db)
	return err
}
