package doctor

import (
	"context"
	"fmt"

	"github.com/goconsumer/consumer/internal/base/connlimit"
	"github.com/goconsumer/consumer/internal/pgsql"
	"github.com/goconsumer/consumer/internal/pgsql/pgxdb"
	"github.com/goconsumer/consumer/transport"
	"github.com/goconsumer/consumer/transport/postgres/internal/broker"
)

func (c *diagnosis) silentSessions(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, broker.CommandTimeout)
	defer cancel()
	sessions, err := pgsql.SilentSessions(ctx, c.db.Work)
	if err != nil {
		return err
	}
	for _, s := range sessions {
		fix := fmt.Sprintf("run SELECT pg_terminate_backend(%d)", s.PID)
		if s.CanEnd {
			fix += "; a running host of this user does so within seconds"
		} else {
			fix += " as user " + s.User + "; hosts end such sessions themselves only if they have the same user"
		}
		c.add("sessions", transport.SeverityWarning,
			fmt.Sprintf("process %d (user %s, application %s) waits for a host that does not answer", s.PID, s.User, s.Application),
			"its jobs and keys stay locked, and vacuum cannot remove finished jobs", fix)
	}
	if len(sessions) == 0 {
		c.pass("sessions", "no session waits for a silent host")
	}
	return nil
}

// connectionLimit asks for room for two hosts, as in a rolling deploy, for a command and for one other client.
func (c *diagnosis) connectionLimit(ctx context.Context) error {
	var usage connlimit.Usage
	err := c.read(ctx, pgsql.ConnectionUsage(&usage))
	if err != nil {
		return err
	}
	budget := c.db.Work.Size()
	message := fmt.Sprintf("%s, and a host takes up to %d", usage, budget)
	if usage.Allowed > 3*budget && usage.Allowed-usage.Used >= budget && !usage.IsScarce() {
		c.pass("connections", message)
		return nil
	}
	fix := "raise that limit"
	if budget > pgxdb.MinPoolSize {
		fix += fmt.Sprintf(", or add pool_max_conns=%d to the URL", pgxdb.MinPoolSize)
	}
	c.add("connections", transport.SeverityWarning, message, "two hosts and a command can leave no connection for other clients", fix)
	return nil
}
