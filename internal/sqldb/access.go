package sqldb

import (
	"context"
	"fmt"
	"slices"
	"strings"
)

// Access lists the statements that a feature runs on a table. SELECT is always included.
type Access struct {
	Table  string
	Insert []string // the columns, if it inserts
	Delete bool
}

func (a Access) commands() []string {
	commands := []string{"SELECT"}
	if a.Insert != nil {
		commands = append(commands, "INSERT")
	}
	if a.Delete {
		commands = append(commands, "DELETE")
	}
	return commands
}

// String lists the permissions, as in "SELECT, DELETE on consumer_outbox".
func (a Access) String() string { return strings.Join(a.commands(), ", ") + " on " + a.Table }

// Verify returns an error that names the first obstacle to an access. It runs each kind of
// statement on no rows, so it changes no data and uses no id.
func (db *DB) Verify(ctx context.Context, a Access) error {
	tx, err := db.begin(ctx, true)
	if err != nil {
		return err
	}
	defer tx.Close()
	for _, command := range a.commands() {
		if err := tx.try(ctx, a, command); err != nil {
			return fmt.Errorf("%s on %s: %w", command, a.Table, err)
		}
	}
	return tx.checkEngine(ctx, a.Table)
}

func (tx *Tx) try(ctx context.Context, a Access, command string) (err error) {
	columns := strings.Join(a.Insert, ", ")
	switch command {
	case "SELECT":
		err = tx.Exec(ctx, "SELECT * FROM "+a.Table+" WHERE 1 = 0")
	case "INSERT":
		err = tx.Exec(ctx, "INSERT INTO "+a.Table+" ("+columns+") SELECT "+columns+" FROM "+a.Table+" WHERE 1 = 0")
	case "DELETE":
		_, err = tx.Delete(ctx, a.Table, "", nil)
	}
	if err != nil {
		return err
	}
	if rows, err := tx.permittedRows(ctx, a.Table, command); err != nil || rows != "none" {
		return err
	}
	return fmt.Errorf("row-level security is on, and no policy allows %s for this user", command)
}

// permittedRows reports whether row-level security lets a command reach "all", "some" or
// "none" of a table's rows. PostgreSQL skips the others without an error.
func (tx *Tx) permittedRows(ctx context.Context, table, command string) (rows string, err error) {
	if tx.db.Dialect != Postgres {
		return "all", nil
	}
	const query = `SELECT CASE WHEN NOT row_security_active($1::text) THEN 'all'
			WHEN bool_or(polpermissive AND rule <> 'false') IS NOT TRUE OR bool_or(NOT polpermissive AND rule = 'false') THEN 'none'
			WHEN bool_or(polpermissive AND rule = 'true') AND bool_and(polpermissive OR rule = 'true') THEN 'all' ELSE 'some' END
		FROM pg_policy, pg_get_expr(CASE $2::text WHEN 'a' THEN coalesce(polwithcheck, polqual) ELSE polqual END, polrelid) rule
		WHERE polrelid = $1::text::regclass AND polcmd::text IN ('*', $2::text)
			AND EXISTS (SELECT FROM unnest(polroles) r WHERE r = 0 OR pg_has_role(r, 'USAGE'))`
	err = tx.Get(ctx, &rows, query, table, map[string]string{"SELECT": "r", "INSERT": "a", "DELETE": "d"}[command])
	return rows, err
}

// checkEngine fails for a MySQL table that cannot roll back.
func (tx *Tx) checkEngine(ctx context.Context, table string) error {
	if tx.db.Dialect != MySQL {
		return nil
	}
	engines, err := Column[string](ctx, tx, `SELECT engine FROM information_schema.tables WHERE table_schema = database() AND table_name = ?
		AND engine IN (SELECT engine FROM information_schema.engines WHERE savepoints = 'NO')`, table)
	if err != nil || len(engines) == 0 {
		return err
	}
	return fmt.Errorf("%s uses the engine %s, which cannot roll back: run ALTER TABLE %[1]s ENGINE = InnoDB", table, engines[0])
}

// IsBadParameter reports whether a server refused a new connection because of a setting in its
// URL. The server's message names the setting.
func IsBadParameter(err error) bool {
	return err != nil && slices.ContainsFunc([]string{
		"SQLSTATE 42704", "SQLSTATE 42602", "SQLSTATE 22023", "SQLSTATE 55P02", // unknown, bad name, bad value, fixed
		"unsupported startup parameter",                        // PgBouncer
		"Error 1193", "Error 1229", "Error 1238", "Error 1621", // unknown, global or read-only variable
		"Error 1054", "Error 1064", "Error 1231", "Error 1232", "Error 1298", // bad value
		"Error 1115", "Error 1253", "Error 1273", // character set or collation
	}, func(code string) bool { return strings.Contains(err.Error(), code) })
}
