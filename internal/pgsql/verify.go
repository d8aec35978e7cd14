package pgsql

import (
	"context"
	"strings"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/mask"
)

// obstacles describes what keeps this user from the tables $2 and the sequences $3, whose names follow
// the prefix $1.
const obstacles = `
	SELECT format('user %s lacks %s on %s: run GRANT %2$s ON %3$s TO %1$I', current_user, privileges, string_agg($1 || name, ', '))
	FROM (SELECT name, string_agg(privilege, ', ') AS privileges
		FROM unnest($2::text[]) name, unnest(ARRAY['SELECT', 'INSERT', 'UPDATE', 'DELETE']) privilege
		WHERE NOT has_table_privilege($1 || name, privilege) GROUP BY name) missing
	GROUP BY privileges
	UNION ALL
	SELECT format('user %s lacks USAGE on %s: run GRANT USAGE ON SEQUENCE %2$s TO %1$I', current_user, $1 || name)
	FROM unnest($3::text[]) name WHERE NOT has_sequence_privilege($1 || name, 'USAGE')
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
	if problem != "" {
		return core.Setupf("database %s: %s", db.Address(), problem)
	}
	return err
}

func findProblem(ctx context.Context, db DB, part Part) (string, error) {
	tx := Begin(db)
	defer tx.Close()
	missing, err := missingMigrations(ctx, tx)
	if err != nil {
		return "", err
	}
	for _, m := range missing {
		if m.part == part {
			return strings.TrimSpace("the schema "+db.Schema()) + " lacks the migration " + m.name + ": " + migrateAdvice, nil
		}
	}
	var found []string
	err = tx.Commit(ctx, Column(&found, obstacles, Qualify(db.Schema(), ""), part.Tables(), part.objects(createsSequence)))
	return strings.Join(found, "; "), err
}
