package pgsql

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"time"
)

// planSettings hold every statement to its index. A queue's tables go from empty to millions of rows between two
// runs of ANALYZE, and a plan that was made for an empty table would scan or sort all of them. The cost that
// this adds to an unavoidable sort would turn on the JIT compiler.
var planSettings = []struct{ name, value string }{
	{"enable_seqscan", "off"}, {"enable_bitmapscan", "off"}, {"enable_sort", "off"}, {"jit", "off"}, {"plan_cache_mode", "force_generic_plan"},
}

// limits last for one transaction, so they are safe behind a pooler and on an application's pool.
// Their shared lock blocks nobody, and marks the transaction for silent_sessions.sql.
const limits = `set_config('statement_timeout', $%d, true), set_config('idle_in_transaction_session_timeout', $%d, true),
	CASE WHEN $%d THEN set_config('synchronous_commit', 'off', true)
		WHEN current_setting('synchronous_commit') = 'off' THEN set_config('synchronous_commit', 'on', true) END,
	pg_try_advisory_xact_lock_shared($%d::int, (date_part('epoch', now())::bigint %% 2147483647)::int),
	CASE WHEN $%d::text <> '0' THEN set_config('lock_timeout', $%[5]d, true) END`

var limitTransaction = "SELECT " + limitsFrom(1)

// Row-level security skips rows in silence, so a full queue would look empty and an outcome would look stale. With
// row_security off, the server refuses each statement that a policy would affect. It grants nothing.
var (
	// tuneTransaction is limitTransaction for a session that is not tuned.
	tuneTransaction = limitTransaction + ", set_config('row_security', 'off', true)" + eachPlanSetting(", set_config('%s', '%s', true)")
	// untuneTransaction returns to the server's settings for one transaction.
	untuneTransaction = "SELECT set_config('statement_timeout', NULL, true)" + eachPlanSetting(", set_config('%[1]s', NULL, true)")

	tuneSession = `SELECT set_config('default_transaction_isolation', 'read committed', false), set_config('statement_timeout', '0', false),
		set_config('row_security', 'off', false), pg_try_advisory_lock_shared($2::int, 0)` + eachPlanSetting(", set_config('%s', '%s', false)") + " WHERE pg_backend_pid() = $1::bigint"
)

func eachPlanSetting(format string) string {
	var list strings.Builder
	for _, setting := range planSettings {
		fmt.Fprintf(&list, format, setting.name, setting.value)
	}
	return list.String()
}

// TuneSession returns the statement that gives a session what all transactions have in common, and marks it for
// silent_sessions.sql. pid is the process id from the login. A pooler makes that up and shares its sessions, so
// there the statement changes nothing and returns no row.
func TuneSession(pid uint32) Statement { return Exec(tuneSession, int64(pid), markOf(defaultSilence)) }

// LimitLockWait returns a statement after which a wait for a lock ends with CodeLockTimeout. As the first of a
// transaction, it becomes part of that one's settings.
func LimitLockWait(limit time.Duration) Statement {
	statement := Exec("SELECT set_config('lock_timeout', $1, true)", milliseconds(limit))
	statement.lockWait = limit
	return statement
}

// AcceptPolicies lets the rest of the transaction run under row-level security. It takes a round trip of its own,
// because the server refuses a statement as early as it is prepared.
func (tx *Tx) AcceptPolicies(ctx context.Context) error {
	return tx.Send(ctx, Exec("SELECT set_config('row_security', 'on', true)"))
}

func milliseconds(d time.Duration) string { return strconv.FormatInt(d.Milliseconds(), 10) }
