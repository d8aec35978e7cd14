// Package behind reads, through a client, the reports that only the command line and the REST API offer.
package behind

import (
	"context"

	"github.com/goconsumer/consumer"
	"github.com/goconsumer/consumer/internal/feature/fleet"
	"github.com/goconsumer/consumer/internal/feature/history"
	"github.com/goconsumer/consumer/internal/ops/status"
	"github.com/goconsumer/consumer/internal/wiring"
)

// Hosts returns what consumer hosts prints.
func Hosts(ctx context.Context, client *consumer.Client) (fleet.Overview, error) {
	service, err := wiring.ServiceOf(client)
	if err != nil {
		return fleet.Overview{}, err
	}
	return status.DescribeHosts(ctx, service.ForStatus())
}

// History returns the history that the dashboard draws.
func History(ctx context.Context, client *consumer.Client, query history.Query) (history.Timeline, error) {
	service, err := wiring.ServiceOf(client)
	if err != nil {
		return history.Timeline{}, err
	}
	return service.History.Read(ctx, query)
}
