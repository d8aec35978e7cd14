package status

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/connlimit"
	"github.com/goconsumer/consumer/internal/base/writeerr"
	"github.com/goconsumer/consumer/internal/feature/fleet"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/pgsql"
)

// poolProbeTimeout fits between the time limits of a sample and of the whole check.
const poolProbeTimeout = time.Second

const noConnectionLeft = " has no connection left"

var errPoolFull = errors.New("has no free connection")

// silentDatabase can tell why it does not answer, or takes no writes.
type silentDatabase interface {
	FullPool(context.Context) string
	LacksStandby(context.Context) bool
	TableLock(context.Context) string
}

func silentDatabaseOf(driver core.Driver) (database silentDatabase, canTell bool) {
	if server, ok := driver.(host.SQLDriver); ok {
		database, canTell = server.StoreDB().(silentDatabase)
	}
	return database, canTell
}

// diagnose replaces the error of a server that has not answered, if a new connection shows the cause.
func diagnose(ctx context.Context, connections *host.Connections, transport string, cause error) error {
	if rootCause(writeerr.CauseOf(cause)) != writeerr.Unreachable {
		return cause
	}
	driver, _ := connections.CurrentDriver(transport) // Without a driver there is no pool.
	ctx, cancel := context.WithTimeout(ctx, poolProbeTimeout)
	defer cancel()
	// A refusal closes the connection, so a timeout has another cause.
	if meter := connlimit.MeterOf(driver); meter != nil && !errors.Is(cause, context.DeadlineExceeded) && !errors.Is(cause, os.ErrDeadlineExceeded) {
		return cmp.Or(meter.Refusal(ctx), cause)
	}
	database, canTell := silentDatabaseOf(driver)
	if !canTell {
		return cause
	}
	if pool := database.FullPool(ctx); pool != "" {
		return fmt.Errorf("its pooler answers, but %s %w", pool, errPoolFull)
	}
	if database.LacksStandby(ctx) {
		return pgsql.ErrNoStandby
	}
	return cmp.Or(tableLock(ctx, connections, transport), cause)
}

var remedies = map[writeerr.Cause]string{
	writeerr.Unreachable:   "start or unblock the server, or restore that host's connection to it",
	writeerr.NoConnections: redisRemedy,
	writeerr.Full:          "give it more memory or disk space, or purge dead letters",
	writeerr.DiskFull:      "free or add disk space",
	writeerr.ReadOnly:      "connect to the primary server, or let it take writes again",
	writeerr.NoStandby:     "start the standby, or remove it from synchronous_standby_names",
}

func remedyOf(err error) string {
	if errors.Is(err, errPoolFull) {
		return "end the long transactions that fill the pool, or raise its size; if it is empty, the pooler cannot reach PostgreSQL"
	}
	if isTableLock(err) {
		return tableLockRemedy
	}
	return cmp.Or(pgsql.Remedy(err), remedies[writeerr.CauseOf(err)], "start or unblock the server, or correct its address, login or permissions")
}

// cannotReach claims no more than one host can know, because it may be the one that is cut off.
func cannotReach(settings *host.Settings, server string) string {
	return fmt.Sprintf("host %s cannot reach %s", settings.Machine(), server)
}

// othersFetching counts the other hosts that report to be fetching from a transport. It is 0 unless this program is a host.
func (f *facts) othersFetching(transport string) (hosts int64) {
	own := f.deps.Fleet.OwnID()
	if own == "" {
		return 0
	}
	overview, _ := f.hosts()
	fetches := func(p fleet.HostProcess) bool { return p.Transport == transport && p.Ready && f.isOwn(p.Process) }
	for _, h := range overview.Hosts {
		if h.ID != own && h.Health != fleet.HealthLost && slices.ContainsFunc(h.Processes, fetches) {
			hosts++
		}
	}
	return hosts
}
