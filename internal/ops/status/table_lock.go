package status

import (
	"context"
	"errors"

	"github.com/goconsumer/consumer/internal/host"
)

const tableLockRemedy = "wait for that statement, or end it with pg_terminate_backend; build indexes with CREATE INDEX CONCURRENTLY"

// tableLockError describes the lock for which a server that answers reads takes no writes.
type tableLockError string

func (e tableLockError) Error() string { return string(e) }

func isTableLock(err error) bool {
	_, isLock := errors.AsType[tableLockError](err)
	return isLock
}

// tableLock returns nil unless another session has locked one of the tables of a transport.
func tableLock(ctx context.Context, connections *host.Connections, transport string) error {
	driver, _ := connections.CurrentDriver(transport) // Without a driver there is no table.
	database, canTell := silentDatabaseOf(driver)
	if !canTell {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, poolProbeTimeout)
	defer cancel()
	lock := database.TableLock(ctx)
	if lock == "" {
		return nil
	}
	return tableLockError(lock)
}
