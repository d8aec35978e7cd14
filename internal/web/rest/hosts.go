package rest

import (
	"context"

	"github.com/goconsumer/consumer/internal/feature/fleet"
	"github.com/goconsumer/consumer/internal/ops/status"
)

type concurrencySetting struct {
	Concurrency int `json:"concurrency" minimum:"1" maximum:"100000" doc:"Handlers per replica."`
}

type concurrencyInput struct {
	NamePath
	Body concurrencySetting
}

func addHosts(a *API) {
	handle(a, operation("GET /hosts", "list-hosts", "List hosts, warnings and overrides"),
		func(ctx context.Context, _ *none) (fleet.Overview, error) {
			return status.DescribeHosts(ctx, a.service.ForStatus())
		})

	const process = "/fleet/processes/{name}"
	addOverride(a, "POST "+process+"/pause", "pause-fleet", "Pause a process, and count the hosts that have complied", (*fleet.Feature).Pause)
	addOverride(a, "POST "+process+"/resume", "resume-fleet", "End the pause of a process, and count the hosts that have complied", (*fleet.Feature).Resume)
	addOverride(a, "DELETE "+process+"/concurrency", "reset-fleet-concurrency", "Restore a process's configured concurrency on all hosts", (*fleet.Feature).ResetConcurrency)
	handle(a, operation("PUT "+process+"/concurrency", "set-fleet-concurrency", "Set a process's concurrency on all hosts"),
		func(ctx context.Context, in *concurrencyInput) (fleet.Override, error) {
			return a.changeOverride(ctx, in.Name, fleet.SetConcurrency(in.Body.Concurrency))
		})
}

func addOverride(a *API, route, id, summary string, change fleet.ChangeFunc) {
	handle(a, operation(route, id, summary), func(ctx context.Context, in *NamePath) (fleet.Override, error) {
		return a.changeOverride(ctx, in.Name, change)
	})
}

// changeOverride also accepts the processes of hosts with another config.
func (a *API) changeOverride(ctx context.Context, name string, change fleet.ChangeFunc) (fleet.Override, error) {
	if _, err := configured(a.service.Settings, name); err != nil && !a.service.Fleet.Knows(ctx, name) {
		return fleet.Override{}, err
	}
	return change(a.service.Fleet, ctx, name)
}
