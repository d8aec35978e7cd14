package doctor

import (
	"context"
	"strconv"

	"github.com/goconsumer/consumer/internal/base/connlimit"
	"github.com/goconsumer/consumer/transport"
	"github.com/goconsumer/consumer/transport/redis/internal/broker"
)

// ConnectionUsage asks q's server. The result is zero without INFO.
func ConnectionUsage(ctx context.Context, q *broker.Queue) (connlimit.Usage, error) {
	info, err := readInfo(ctx, q, "clients")
	return usageIn(info), err
}

func usageIn(info map[string]string) connlimit.Usage {
	number := func(field string) int {
		n, _ := strconv.Atoi(info[field])
		return n
	}
	return connlimit.Usage{Setting: "maxclients", Allowed: number("maxclients"), Used: number("connected_clients") + number("cluster_connections")}
}

func (c *diagnosis) connections() {
	usage := usageIn(c.info)
	if usage.IsScarce() {
		c.add("connections", transport.SeverityWarning, usage.String(), "at the limit, Redis refuses every new client", "raise maxclients, or close connections")
	}
}
