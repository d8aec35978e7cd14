package consumer

import (
	"context"

	"github.com/goconsumer/consumer/internal/feature/fleet"
)

// Types that describe the workers and hosts that share a state store.
type (
	// Fleet is the result of [Client.Hosts].
	Fleet = fleet.Overview
	// HostStatus is the latest heartbeat of a worker or host.
	HostStatus = fleet.HostStatus
	// HostProcess is one queue or process on one host.
	HostProcess = fleet.HostProcess
	// HostJob is a running job.
	HostJob = fleet.HostJob
	// FleetOverride is the instruction for one queue on all hosts, and how far they have followed it.
	FleetOverride = fleet.Override
	// FleetWarning is a queue with jobs and no live worker, or a difference between configs.
	FleetWarning = fleet.Warning
)

// Hosts lists the workers and hosts that share the state store, with the overrides in force and
// warnings. Without a shared store, the client of a worker lists that worker, and other clients
// return errors.ErrUnsupported.
func (c *Client) Hosts(ctx context.Context) (Fleet, error) {
	service, err := c.service()
	if err != nil {
		return Fleet{}, err
	}
	return fleet.Describe(ctx, service)
}

// PauseAllHosts stops every host from fetching the jobs of a queue, including hosts that start
// later. Running jobs finish. It waits up to three seconds for the live hosts, and the result says
// how many have complied.
func (c *Client) PauseAllHosts(ctx context.Context, queue string) (FleetOverride, error) {
	return c.changeOverride(ctx, queue, fleet.Pause)
}

// ResumeAllHosts undoes [Client.PauseAllHosts].
func (c *Client) ResumeAllHosts(ctx context.Context, queue string) (FleetOverride, error) {
	return c.changeOverride(ctx, queue, fleet.Resume)
}

// SetConcurrency sets a queue's handlers per replica on every host, from 1 to 100,000, until
// [Client.ResetConcurrency]. It interrupts no job, and waits as [Client.PauseAllHosts] does.
func (c *Client) SetConcurrency(ctx context.Context, queue string, n int) (FleetOverride, error) {
	return c.changeOverride(ctx, queue, fleet.SetConcurrency(n))
}

// ResetConcurrency makes every host use its configured concurrency again.
func (c *Client) ResetConcurrency(ctx context.Context, queue string) (FleetOverride, error) {
	return c.changeOverride(ctx, queue, fleet.ResetConcurrency)
}

func (c *Client) changeOverride(ctx context.Context, queue string, change fleet.ChangeFunc) (FleetOverride, error) {
	service, err := c.service()
	if err != nil {
		return FleetOverride{}, err
	}
	return change(ctx, service, queue)
}
