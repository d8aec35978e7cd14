package consumer

import (
	"context"

	"github.com/goconsumer/consumer/internal/feature/fleet"
	"github.com/goconsumer/consumer/internal/ops/status"
	"github.com/goconsumer/consumer/internal/wiring"
)

// Types that describe the workers and hosts that share a state store.
type (
	// Fleet is the result of [Client.Hosts].
	//
	// Its fields are:
	//
	//	Scope     string          // One of all_hosts, host. host: there is no shared state store, so only this host is covered.
	//	At        time.Time       // The store's time.
	//	Hosts     []HostStatus    // Sorted by name and pid.
	//	Overrides []FleetOverride // The overrides in force, sorted by process.
	//	Warnings  []FleetWarning
	Fleet = fleet.Overview
	// HostStatus is the latest heartbeat of a worker or host.
	//
	// Its fields are:
	//
	//	ID               string // Differs for every start of a host.
	//	Name             string // The machine's host name.
	//	PID              int
	//	Version          string    // Of the program; empty if unknown.
	//	Health           string    // One of ok, degraded, stopping, lost. degraded: a process fails to start, is retrying, has failed or has stuck handlers, or a warning of the kind host_failing names the host. lost: no heartbeat for 10 s; the other values are then the last known ones.
	//	StartedAt        time.Time // On the store's clock.
	//	SeenAt           time.Time // Time of the heartbeat, on the store's clock.
	//	UptimeSeconds    float64
	//	MemoryBytes      int64    // Resident memory, including the children of isolation: os.
	//	Config           string   // Fingerprint of the config, without secrets and per-host settings.
	//	ConfigSeconds    float64  // For how long it has had that config.
	//	ReloadError      string   // Why its latest reload was refused.
	//	Slots            int      // Sum over the processes.
	//	Busy             int      // Sum over the processes.
	//	RestartNeeded    []string // The sections of the config whose changes a reload could not apply.
	//	CredentialsError string   // Why it cannot read a password or a certificate again.
	//	Processes        []HostProcess
	//	Longest          []HostJob       // Up to five jobs, the oldest first.
	//	Suspect          *HostJob        // The suspected poison job that it has isolated last. Its time is that since then.
	//	IgnoredOptions   []IgnoredOption // Those of the last 15 minutes.
	HostStatus = fleet.HostStatus
	// HostProcess is one queue or process on one host.
	//
	// Its fields are:
	//
	//	Process          string
	//	Transport        string
	//	Queue            string
	//	AddressID        string // Identifies the transport, server, queue and Kafka group together.
	//	State            string // One of starting, running, paused, retrying, stopping, stopped, failed.
	//	Ready            bool
	//	Reason           string // Why the process is not ready.
	//	Replicas         int
	//	Slots            int // Jobs that all replicas together can run at once. Worker pools, ordering and a fixed prefetch can make it less than replicas times concurrency.
	//	Busy             int // Slots that run a job.
	//	Held             int // Jobs that it has received and not settled.
	//	Stuck            int // Handlers that ignored their cancellation.
	//	Restarts         int64
	//	FailsToStart     bool    // Whether it has been starting for 30 s or more.
	//	BlockedSeconds   float64 // For how long all slots have been busy while no job has finished, other than by a timeout. Absent while one of the longest jobs makes progress.
	//	BlockedBy        string  // The commonest type among the jobs that have held those slots longest.
	//	Concurrency      int     // Handlers per replica in the host's config.
	//	FleetPaused      bool    // Whether the host has received a pause for all hosts.
	//	FleetConcurrency int     // The concurrency for all hosts that the host has received.
	//	Pending          bool    // Whether a child process has yet to confirm them.
	HostProcess = fleet.HostProcess
	// HostJob is a running job.
	//
	// Its fields are:
	//
	//	ID              string
	//	Type            string
	//	Process         string
	//	RunningSeconds  float64
	//	ProgressSeconds float64 // Time since its checkpoint or progress last changed. Absent before the first change.
	HostJob = fleet.HostJob
	// FleetOverride is the instruction for one queue on all hosts, and how far they have followed it.
	//
	// Its fields are:
	//
	//	Process     string
	//	Scope       string // One of all_hosts, host. host: there is no shared state store, so it applies to this host until it stops.
	//	Paused      bool
	//	Concurrency int       // Handlers per replica. Absent if each host uses its config.
	//	ChangedAt   time.Time // Absent for a pause that the broker keeps.
	//	Hosts       int       // Live hosts that have the process.
	//	Complied    int       // Those of them that have applied the override.
	//	PausedHosts int       // Those of them on which the process is paused, also by its own workers.
	//	CappedHosts int       // Those of them that have fewer slots than the concurrency asks for.
	//	Slots       int       // Jobs that the live hosts can run at once.
	//	LostHosts   int       // Lost hosts that had the process. One that is only cut off from the store keeps its last instruction.
	FleetOverride = fleet.Override
	// FleetWarning is a queue with jobs and no live worker, or a difference between configs.
	//
	// Its fields are:
	//
	//	Kind    string // One of no_worker, config_differs, too_many_hosts, stalled, host_failing.
	//	Message string
	//	Process string   // With no_worker and stalled.
	//	HostIDs []string // With config_differs: the hosts that differ from the majority. With host_failing: that host.
	FleetWarning = fleet.Warning
)

// Hosts lists the workers and hosts that share the state store, with the overrides in force and
// warnings. Without a shared store, the client of a worker lists that worker, and other clients
// return errors.ErrUnsupported.
func (c *Client) Hosts(ctx context.Context) (Fleet, error) {
	return onService(c, func(service *wiring.Service) (Fleet, error) {
		return status.DescribeHosts(ctx, service)
	})
}

// PauseAllHosts stops every host from fetching the jobs of a queue, including hosts that start
// later. Running jobs finish or yield. It waits for the live hosts, and fails if one may go on. On RabbitMQ
// and Kafka without a shared state store, it reaches only the client's own worker, as the result's Scope says.
//
//go:noinline
func (c *Client) PauseAllHosts(ctx context.Context, queue string) (FleetOverride, error) {
	return changeOverride(ctx, c, queue, (*fleet.Feature).Pause)
}

// ResumeAllHosts ends the pause of a queue, wherever it was made.
//
//go:noinline
func (c *Client) ResumeAllHosts(ctx context.Context, queue string) (FleetOverride, error) {
	return changeOverride(ctx, c, queue, (*fleet.Feature).Resume)
}

// SetConcurrency sets a queue's handlers per replica on every host, from 1 to 100,000, until
// [Client.ResetConcurrency]. It interrupts no job. It waits up to three seconds for the live hosts,
// and the result says how many have complied.
func (c *Client) SetConcurrency(ctx context.Context, queue string, n int) (FleetOverride, error) {
	return changeOverride(ctx, c, queue, fleet.SetConcurrency(n))
}

// ResetConcurrency makes every host use its configured concurrency again.
//
//go:noinline
func (c *Client) ResetConcurrency(ctx context.Context, queue string) (FleetOverride, error) {
	return changeOverride(ctx, c, queue, (*fleet.Feature).ResetConcurrency)
}

func changeOverride(ctx context.Context, c *Client, queue string, change fleet.ChangeFunc) (FleetOverride, error) {
	return onService(c, func(service *wiring.Service) (FleetOverride, error) {
		return change(service.Fleet, ctx, queue)
	})
}
