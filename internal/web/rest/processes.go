package rest

import (
	"context"

	"github.com/danielgtaylor/huma/v2"

	"github.com/goconsumer/consumer/internal/feature/fleet"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/shared/supervision"
	"github.com/goconsumer/consumer/internal/wiring"
	"github.com/goconsumer/consumer/processes"
)

// Host runs processes. It mirrors admin.Host.
type Host interface {
	Status() []processes.ProcessStatus
	Start(name string) error
	Stop(name string) error
	Restart(name string) error
	Pause(ctx context.Context, name string) error
	Resume(ctx context.Context, name string) error
}

// Process is the health of a hosted process.
type Process struct {
	Process   string `json:"process"`
	Transport string `json:"transport"`
	Queue     string `json:"queue"`
	State     string `json:"state"`
	Ready     bool   `json:"ready"`
	Paused    bool   `json:"paused"`
	Reason    string `json:"reason,omitempty"`
	InFlight  int    `json:"in_flight"`
	Stuck     int    `json:"stuck"`
	Restarts  int64  `json:"restarts"`
	Isolation string `json:"isolation"`
	Replicas  int    `json:"replicas"`
	PIDs      []int  `json:"pids,omitempty" doc:"Of child OS processes."`

	Slots        int    `json:"slots" doc:"Jobs that the process can run at once on this host."`
	FleetPaused  bool   `json:"fleet_paused" doc:"Whether this host has received a pause from the state store."`
	RunningHosts *int   `json:"running_hosts,omitempty" doc:"After a stop: the other hosts that still run the process. Absent if they are unknown."`
	Scope        string `json:"scope,omitempty" enum:"all_hosts,host" doc:"In the answer to a command: the hosts that it applied to."`
}

// NamePath is the name of a process or schedule in a route.
type NamePath struct {
	Name string `path:"name"`
}

// Hosted reads and controls the processes that this program runs.
type Hosted struct {
	given   Host            // nil: the service's host
	service *wiring.Service // may be nil
}

// host returns nil if this program runs no processes, or does not run them yet.
func (h *Hosted) host() Host {
	if h.given == nil && h.service != nil && h.service.Runner.Host() != nil {
		return h.service.Runner.Host().Manager()
	}
	return h.given
}

// Hosting reports whether this program is meant to run processes.
func (h *Hosted) Hosting() bool {
	return h.host() != nil || h.service == nil || h.service.Role() == host.RoleHost
}

// Status returns the status of the hosted processes.
func (h *Hosted) Status() []processes.ProcessStatus {
	if host := h.host(); host != nil {
		return host.Status()
	}
	return nil
}

// Processes returns the health of the hosted processes.
func (h *Hosted) Processes() []Process {
	all := []Process{}
	for _, s := range h.Status() {
		all = append(all, Process{
			Process: s.Name, Transport: s.Transport, Queue: s.Queue,
			State: string(s.State), Ready: s.Ready, Paused: s.State == supervision.StatePaused, Reason: s.Reason,
			InFlight: s.Running, Stuck: s.Stuck, Restarts: s.Restarts,
			Isolation: string(s.Isolation), Replicas: s.Replicas, PIDs: s.PIDs,
			Slots: s.Slots, FleetPaused: s.Override.Paused,
		})
	}
	return all
}

func (h *Hosted) process(name string) (Process, error) {
	for _, process := range h.Processes() {
		if process.Process == name {
			return process, nil
		}
	}
	return Process{}, &supervision.UnknownProcessError{Name: name}
}

// processOperation has no time limit because a stop may take the whole shutdown_timeout.
func processOperation(route, id, summary string) huma.Operation {
	return untimed(operation(route, id, summary))
}

func addProcesses(a *API) {
	handle(a, processOperation("GET /processes", "list-processes", "List the processes that this host runs"),
		func(context.Context, *none) ([]Process, error) { return a.Hosted.Processes(), nil })
	handle(a, processOperation("GET /processes/{name}", "get-process", "Get a process that this host runs"),
		func(_ context.Context, in *NamePath) (Process, error) { return a.Hosted.process(in.Name) })
	addCommand(a, "start", "Start a stopped or failed process on this host", Host.Start)
	addCommand(a, "stop", "Stop a process gracefully on this host", Host.Stop)
	addCommand(a, "restart", "Restart a process gracefully on this host", Host.Restart)
	addPause(a, "pause", "Stop fetching jobs on all hosts; see scope in the answer", (*fleet.Feature).Pause, Host.Pause)
	addPause(a, "resume", "End the pause of a process", (*fleet.Feature).Resume, Host.Resume)
}

func addCommand(a *API, command, summary string, run func(Host, string) error) {
	op := processOperation("POST /processes/{name}/"+command, command+"-process", summary)
	handle(a, op, func(ctx context.Context, in *NamePath) (Process, error) {
		process, err := a.Hosted.onHost(in.Name, func(h Host) error { return run(h, in.Name) })
		if err != nil {
			return Process{}, err
		}
		process.Scope = fleet.ScopeHost
		if command == "stop" && a.service != nil {
			process.RunningHosts = a.service.Fleet.RunningElsewhere(ctx, in.Name)
		}
		return process, nil
	})
}

// onHost returns a process after a command to this host.
func (h *Hosted) onHost(name string, run func(Host) error) (Process, error) {
	host := h.host()
	if host == nil {
		return Process{}, &supervision.UnknownProcessError{Name: name}
	}
	err := run(host)
	if err != nil {
		return Process{}, err
	}
	return h.process(name)
}

// addPause takes the command for a Host without a service, whose scope is unknown.
func addPause(a *API, command, summary string, change fleet.ChangeFunc, withoutService func(Host, context.Context, string) error) {
	op := processOperation("POST /processes/{name}/"+command, command+"-process", summary)
	handle(a, op, func(ctx context.Context, in *NamePath) (Process, error) {
		if a.service == nil {
			return a.Hosted.onHost(in.Name, func(h Host) error { return withoutService(h, ctx, in.Name) })
		}
		ctx, cancel := context.WithTimeout(ctx, requestTimeout)
		defer cancel()
		result, err := a.changeOverride(ctx, in.Name, change)
		if err != nil {
			return Process{}, err
		}
		return a.Hosted.afterPause(result), nil
	})
}

// afterPause also describes a process that other hosts run.
func (h *Hosted) afterPause(result fleet.Override) Process {
	process, err := h.process(result.Process)
	if err != nil {
		process = Process{Process: result.Process, State: "not_hosted"}
		if configured := h.service.Config().Process(result.Process); configured != nil {
			process.Transport = configured.Transport
			process.Queue = configured.Queue
		}
	}
	process.Scope = result.Scope
	process.Paused = result.Paused || result.PausedHosts > 0
	return process
}
