package pgsql

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/mask"
	"github.com/goconsumer/consumer/internal/base/secret"
)

const grantAdvice = "run GRANT"

// obstacles describes what keeps this user from the tables $2, whose names follow
// the prefix $1.
const obstacles = `
	SELECT format('user %s lacks %s on %s: ` + grantAdvice + ` %2$s ON %3$s TO %1$I', current_user, privileges, string_agg($1 || name, ', '))
	FROM (SELECT name, string_agg(privilege, ', ') AS privileges
		FROM unnest($2::text[]) name, unnest(ARRAY['SELECT', 'INSERT', 'UPDATE', 'DELETE']) privilege
		WHERE NOT has_table_privilege($1 || name, privilege) GROUP BY name) missing
	GROUP BY privileges
	UNION ALL
	SELECT format('%s is partitioned or has child tables, in which the addresses of rows repeat: make it a plain table', $1 || name)
	FROM unnest($2::text[]) name, LATERAL (SELECT ($1 || name)::regclass::oid AS id) named
	WHERE (SELECT relkind = 'p' FROM pg_class WHERE oid = named.id) OR EXISTS (SELECT FROM pg_inherits WHERE inhparent = named.id)
	UNION ALL
	SELECT format('row-level security can hide rows of %s: run ALTER TABLE %1$s DISABLE ROW LEVEL SECURITY, or give user %s BYPASSRLS', $1 || name, current_user)
	FROM unnest($2::text[]) name WHERE row_security_active($1 || name)
	UNION ALL
	SELECT format('the database has the encoding %s, which cannot hold every text: use one with ENCODING ''UTF8''', getdatabaseencoding())
	WHERE getdatabaseencoding() NOT IN ('UTF8', 'SQL_ASCII')`

// Verify returns a *core.SetupError if the tables of a part are missing, outdated or closed to this user.
// Any other error leaves that open. It changes nothing.
func Verify(ctx context.Context, db DB, part Part) error {
	problem, err := findProblem(ctx, db, part)
	if NeedsOperator(err) {
		problem = mask.URL(err.Error())
	}
	if err == nil && strings.Contains(problem, grantAdvice) {
		err = secret.Denied(errors.New(problem))
	}
	if err == nil && strings.Contains(problem, migrateAdvice) {
		err = errNotMigrated
	}
	if problem != "" {
		return &core.SetupError{Sentence: "database " + db.Address() + ": " + problem, Err: err}
	}
	return err
}

func findProblem(ctx context.Context, db DB, part Part) (string, error) {
	tx := Begin(db)
	defer tx.Close()
	problem, err := findMissingMigration(ctx, db, tx, part)
	if err != nil || problem != "" {
		return problem, err
	}
	var found, indexes []string
	if part == Keys {
		tx.Queue(UsableIndexes(&indexes, db.Schema(), "consumer_jobs"))
	}
	err = tx.Read(ctx, Column(&found, obstacles, Qualify(db.Schema(), ""), part.Tables()))
	if err == nil && part == Keys && !slices.Contains(indexes, KeyIndex) {
		found = append(found, "consumer_jobs lacks the index "+KeyIndex+": run consumer db migrate, or in Go the driver's Migrate")
	}
	return strings.Join(found, "; "), err
}

// VerifyVersion is Verify for the migrations alone, so it suits a user who may only read. It leaves any
// other error to the caller's next statement.
func VerifyVersion(ctx context.Context, db DB, part Part) error {
	tx := Begin(db)
	defer tx.Close()
	problem, _ := findMissingMigration(ctx, db, tx, part)
	if problem == "" {
		return nil
	}
	failure := &core.SetupError{Sentence: "database " + db.Address() + ": " + problem}
	if strings.Contains(problem, migrateAdvice) {
		failure.Err = errNotMigrated
	}
	return failure
}

func findMissingMigration(ctx context.Context, db DB, tx *Tx, part Part) (problem string, err error) {
	missing, err := MissingMigrations(ctx, tx)
	if errors.Is(err, errVersionHidden) || errors.Is(err, errSchemaClosed) {
		return err.Error(), nil
	}
	for _, m := range missing {
		isNeeded := m.part == part || (m.part == Queues && part == Tracking) // Its store reads consumer_job_requests.
		if isNeeded {
			problem = strings.TrimSpace("the schema "+db.Schema()) + " lacks the migration " + m.Name + ": " + migrateAdvice
			advice := searchPathAdvice(ctx, db, tx)
			if advice != "" {
				problem += "; to use the tables that this database already has, " + advice + " instead"
			}
			return problem, nil
		}
	}
	return "", err
}

// SearchPathAdvice says how to reach our tables in another schema, if the URL of db names none. Otherwise, and
// after an error, it returns "".
func SearchPathAdvice(ctx context.Context, db DB) string {
	tx := Begin(db)
	defer tx.Close()
	return searchPathAdvice(ctx, db, tx)
}

func searchPathAdvice(ctx context.Context, db DB, tx *Tx) string {
	if db.Schema() != "" {
		return ""
	}
	others, _ := schemasOutOfPath(ctx, db, tx)
	if len(others) == 0 {
		return ""
	}
	return "add search_path=" + strings.Join(others, " or search_path=") + " to the URL"
}

// SchemasOutOfPath returns the schemas with our tables, as a search_path names them, unless db leads to one of them.
func SchemasOutOfPath(ctx context.Context, db DB) ([]string, error) {
	tx := Begin(db)
	defer tx.Close()
	return schemasOutOfPath(ctx, db, tx)
}

func schemasOutOfPath(ctx context.Context, db DB, tx *Tx) (schemas []string, _ error) {
	const query = `SELECT quote_ident(schemaname) FROM pg_tables WHERE tablename = $1 AND to_regclass($2) IS NULL ORDER BY 1`
	err := tx.Read(ctx, Column(&schemas, query, VersionTable, Qualify(db.Schema(), VersionTable)))
	return schemas, err
}
