package consumer

import (
	"context"
	"time"

	"github.com/goconsumer/consumer/internal/feature/fleet"
	"github.com/goconsumer/consumer/internal/wiring"
)

// FleetOverride is the instruction for one queue on all hosts, and how far they have followed it.
type FleetOverride struct {
	Process string `json:"process"`
	// It is "all_hosts", or "host" without a shared state store. The instruction then applies to this host until it stops.
	Scope  string `json:"scope"`
	Paused bool   `json:"paused"`
	// Handlers per replica. Zero if each host uses its config.
	Concurrency int `json:"concurrency,omitempty"`
	// Zero for a pause that the broker keeps.
	ChangedAt time.Time `json:"changed_at,omitzero"`

	// Live hosts that have the process.
	Hosts int `json:"hosts"`
	// Those of them that have applied the override.
	Complied int `json:"complied"`
	// Those of them on which the process is paused, also by its own workers.
	PausedHosts int `json:"paused_hosts"`
	// Those of them that have fewer slots than the concurrency asks for.
	CappedHosts int `json:"capped_hosts"`
	// Jobs that the live hosts can run at once.
	Slots int `json:"slots"`
	// Lost hosts that had the process. One that is only cut off from the store keeps its last instruction.
	LostHosts int `json:"lost_hosts"`
}

// PauseAllHosts stops every host from fetching the jobs of a queue, including hosts that start
// later. Running jobs finish or yield. It waits for the live hosts, and fails if one may go on. On RabbitMQ
// and Kafka without a shared state store, it reaches only the client's own worker, as the result's Scope says.
func (c *Client) PauseAllHosts(ctx context.Context, queue string) (FleetOverride, error) {
	return onService(c, func(s *wiring.Service) (FleetOverride, error) { return overrideOf(s.Fleet.Pause(ctx, queue)) })
}

// ResumeAllHosts ends the pause of a queue, wherever it was made.
func (c *Client) ResumeAllHosts(ctx context.Context, queue string) (FleetOverride, error) {
	return onService(c, func(s *wiring.Service) (FleetOverride, error) { return overrideOf(s.Fleet.Resume(ctx, queue)) })
}

// SetConcurrency sets a queue's handlers per replica on every host, from 1 to 100,000, until
// [Client.ResetConcurrency]. It interrupts no job. It waits up to three seconds for the live hosts,
// and the result says how many have complied.
func (c *Client) SetConcurrency(ctx context.Context, queue string, n int) (FleetOverride, error) {
	return onService(c, func(s *wiring.Service) (FleetOverride, error) {
		return overrideOf(fleet.SetConcurrency(n)(s.Fleet, ctx, queue))
	})
}

// ResetConcurrency makes every host use its configured concurrency again.
func (c *Client) ResetConcurrency(ctx context.Context, queue string) (FleetOverride, error) {
	return onService(c, func(s *wiring.Service) (FleetOverride, error) {
		return overrideOf(s.Fleet.ResetConcurrency(ctx, queue))
	})
}

func overrideOf(o fleet.Override, err error) (FleetOverride, error) { return FleetOverride(o), err }
