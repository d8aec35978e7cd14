package pgsql

import (
	"context"
	_ "embed"
	"time"
)

// markPrefix is the upper half of the first key of the advisory locks that mark our sessions.
const markPrefix = 0x636f

const markUnit = 250 * time.Millisecond

//go:embed sql/silent_sessions.sql
var selectSilent string

// mayBeSilent spares most calls the read of pg_locks, which briefly blocks the server's lock manager.
const mayBeSilent = `EXISTS (SELECT FROM pg_stat_get_activity(NULL) WHERE wait_event = 'ClientWrite'
	OR wait_event = 'ClientRead' AND state = 'active' AND state_change < now() - interval '250 ms'
	OR state = 'idle in transaction' AND EXISTS (SELECT FROM pg_stat_get_activity(NULL) WHERE wait_event_type = 'Lock'))`

// markOf returns the first key of the mark of a transaction.
func markOf(silence time.Duration) int32 {
	units := min((silence+markUnit-1)/markUnit, 0xffff)
	return markPrefix<<16 | int32(units)
}

// MarkListener returns the statement that lets other hosts recognize a session that listens.
func MarkListener() Statement {
	return Exec("SELECT pg_try_advisory_lock_shared($1::int, 0)", markOf(0))
}

// SilentSession is a session of consumer that keeps locks or a snapshot while its client does not answer.
type SilentSession struct {
	PID               int32
	User, Application string
	// CanEnd says whether EndSilentSessions ends it. That needs a role that may see and signal it.
	CanEnd bool
}

// SilentSessions lists those of the current database.
func SilentSessions(ctx context.Context, db DB) (sessions []SilentSession, err error) {
	fields := func(s *SilentSession) []any { return []any{&s.PID, &s.User, &s.Application, &s.CanEnd} }
	err = RunAlone(ctx, db, Exec(selectSilent, markPrefix).Collect(&sessions, fields))
	return sessions, err
}

// EndSilentSessions ends those that this user may end. The server rolls back their transactions.
func EndSilentSessions(ctx context.Context, db DB) error {
	// OFFSET 0 keeps the server from ending a session before it has checked all conditions.
	sql := "SELECT pg_terminate_backend(pid) FROM (" + selectSilent + " OFFSET 0) silent WHERE can_end AND " + mayBeSilent
	return RunBare(ctx, db, Exec(sql, markPrefix))
}
