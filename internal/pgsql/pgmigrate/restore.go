package pgmigrate

import (
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/goconsumer/consumer/internal/pgsql"
)

var definesRoutine = regexp.MustCompile(`(?m)^CREATE OR REPLACE (?:FUNCTION|TRIGGER) \w+`)

// defersNotifier is part of the statement that replaces the first form of that trigger.
const defersNotifier = "CREATE CONSTRAINT TRIGGER consumer_jobs_notify"

// selectRoutines lists the functions and triggers of the schema $1, or else of the search path, as definesRoutine matches them.
const selectRoutines = `WITH schemas AS (
		SELECT oid FROM pg_namespace WHERE CASE $1 WHEN '' THEN nspname = ANY (current_schemas(false)) ELSE nspname = $1 END)
	SELECT 'CREATE OR REPLACE FUNCTION ' || proname FROM pg_proc WHERE proname LIKE 'consumer%' AND pronamespace IN (TABLE schemas)
	UNION ALL
	SELECT 'CREATE OR REPLACE TRIGGER ' || tgname FROM pg_trigger JOIN pg_class ON pg_class.oid = tgrelid
	WHERE tgname LIKE 'consumer%' AND relnamespace IN (TABLE schemas)`

// missingRoutines returns the statements that define the other functions and triggers. A later one may replace an earlier one.
func missingRoutines(existing []string) (statements []string) {
	// An application that uses two-phase commit drops this trigger on purpose. An accident takes its function too.
	hasNotifier := slices.Contains(existing, "CREATE OR REPLACE FUNCTION consumer_jobs_notify")
	if hasNotifier {
		existing = append(slices.Clip(existing), "CREATE OR REPLACE TRIGGER consumer_jobs_notify")
	}
	for _, migration := range pgsql.Migrations() {
		for _, statement := range migration.Statements() {
			head := definesRoutine.FindString(statement)
			isMissing := head != "" && !slices.Contains(existing, head)
			if isMissing || (!hasNotifier && strings.Contains(statement, defersNotifier)) {
				statements = append(statements, statement)
			}
		}
	}
	return statements
}

// restoreRoutines creates the functions and triggers that someone has dropped, such as a tool that cleans up a schema.
func (m *migrator) restoreRoutines(ctx context.Context) error {
	tx := m.begin()
	defer tx.Close()
	var existing []string
	err := tx.Send(ctx, pgsql.Column(&existing, selectRoutines, m.db.Schema()))
	missing := missingRoutines(existing)
	if err == nil && len(missing) == 0 {
		return nil
	}
	if err == nil {
		tx.Queue(pgsql.LimitLockWait(lockWait))
		for _, statement := range missing {
			tx.Queue(once(statement))
		}
		err = tx.Commit(ctx)
	}
	if err != nil {
		return fmt.Errorf("restore the functions and triggers: %w", err)
	}
	m.applied = append(m.applied, "the missing functions and triggers")
	return nil
}
