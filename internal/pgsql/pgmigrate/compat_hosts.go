package pgmigrate

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/wait"
	"github.com/goconsumer/consumer/internal/pgsql"
)

// dueReadInterval covers two reads of the due records by an idle tracker, which are up to 1.5 s apart.
// The server may count the first only with the second.
const dueReadInterval = 4 * time.Second

const (
	// A host that has been silent for 10 s counts as lost.
	selectLiveHosts = "SELECT DISTINCT name FROM {schema}.consumer_hosts WHERE seen_at > now() - interval '10 s' ORDER BY name LIMIT 5"
	hasHadHosts     = "SELECT EXISTS (SELECT FROM {schema}.consumer_fleet_contact WHERE expires_at > now())"
	countIndexScans = "SELECT coalesce(pg_stat_get_numscans(to_regclass($1)), 0)"
)

// refuseLiveHosts returns a *core.SetupError if hosts of release 0.4.0 use the stores that are about to
// be converted. Hosts that only have their queues here may go on.
func refuseLiveHosts(ctx context.Context, db pgsql.DB) error {
	var isOld bool
	err := pgsql.Run(ctx, db, pgsql.TableExists(&isOld, db.Schema(), "consumer_tracking_jobs"))
	if err != nil || !isOld {
		return err
	}
	users, err := findUsers(ctx, db)
	if err != nil {
		return fmt.Errorf("look for hosts of the previous release: %w", err)
	}
	if users == "" {
		return nil
	}
	return core.Setupf("database %s: the stores must be converted, but an earlier release is using them (%s): "+
		"stop its hosts, and try again; jobs can be inserted meanwhile", db.Address(), users)
}

// findUsers describes them, or returns "".
func findUsers(ctx context.Context, db pgsql.DB) (string, error) {
	var names []string
	var hasHeartbeats bool
	var before, after int64
	index := pgsql.Qualify(db.Schema(), "consumer_tracking_jobs_due")
	err := pgsql.Run(ctx, db,
		pgsql.Column(&names, selectLiveHosts),
		pgsql.Exec(hasHadHosts).Into(&hasHeartbeats),
		pgsql.Exec(countIndexScans, index).Into(&before))
	if err != nil {
		return "", err
	}
	if len(names) > 0 {
		return fmt.Sprintf("heartbeats within 10 s from %q", strings.Join(names, ", ")), nil
	}
	if hasHeartbeats {
		return "", nil
	}
	// Hosts whose state store is elsewhere leave only this trace. A count of 0 proves nothing: the first reads are counted late.
	if !wait.Sleep(ctx, dueReadInterval) {
		return "", ctx.Err()
	}
	err = pgsql.Run(ctx, db, pgsql.Exec(countIndexScans, index).Into(&after))
	if err != nil || after <= before {
		return "", err
	}
	return "a host or client reads the tracking records", nil
}
