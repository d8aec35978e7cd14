package rest

import (
	"context"
	"errors"
	"net/http"

	"github.com/danielgtaylor/huma/v2"

	"github.com/goconsumer/consumer/internal/feature/fleet"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/ops/queueops"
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
	FleetPaused  bool   `json:"fleet_paused" doc:"Whether a pause for all hosts is in force. Only POST /fleet/processes/{name}/resume lifts it."`
	RunningHosts *int   `json:"running_hosts,omitempty" doc:"After a pause or stop of only this host: the other hosts that still run the process. Absent if they are unknown."`
	Scope        string `json:"scope,omitempty" enum:"all_hosts,host" doc:"In the answer to a command: the hosts that it applied to."`
}

// NamePath is the name of a process or schedule in a route.
type NamePath struct {
	Name string `path:"name"`
}

// host returns nil if this program runs no processes, or does not run them yet.
func (a *API) host() Host {
	if a.opts.Host == nil && a.service != nil && a.service.Host() != nil {
		return a.service.Host().Manager()
	}
	return a.opts.Host
}

// Hosting reports whether this program is meant to run processes.
func (a *API) Hosting() bool {
	return a.host() != nil || a.service == nil || a.service.Role() == host.RoleHost
}

// Status returns the status of the hosted processes.
func (a *API) Status() []processes.ProcessStatus {
	if host := a.host(); host != nil {
		return host.Status()
	}
	return nil
}

// Processes returns the health of the hosted processes.
func (a *API) Processes() []Process {
	all := []Process{}
	for _, s := range a.Status() {
		all = append(all, Process{
			Process: s.Name, Transport: s.Transport, Queue: s.Queue,
			State: string(s.State), Ready: s.Ready, Paused: s.State == processes.StatePaused, Reason: s.Reason,
			InFlight: s.Running, Stuck: s.Stuck, Restarts: s.Restarts,
			Isolation: string(s.Isolation), Replicas: s.Replicas, PIDs: s.PIDs,
			Slots: s.Slots, FleetPaused: s.Override.Paused,
		})
	}
	return all
}

func (a *API) process(name string) (Process, error) {
	for _, process := range a.Processes() {
		if process.Process == name {
			return process, nil
		}
	}
	return Process{}, &processes.UnknownProcessError{Name: name}
}

// processOperation has no time limit because a stop may take the whole shutdown_timeout.
func processOperation(route, id, summary string) huma.Operation {
	return untimed(operation(route, id, summary))
}

func (a *API) addProcesses() {
	handle(a, processOperation("GET /processes", "list-processes", "List the processes that this host runs"),
		func(context.Context, *none) ([]Process, error) { return a.Processes(), nil })
	handle(a, processOperation("GET /processes/{name}", "get-process", "Get a process that this host runs"),
		func(_ context.Context, in *NamePath) (Process, error) { return a.process(in.Name) })
	a.addCommand("start", "Start a stopped or failed process on this host", func(h Host, _ context.Context, name string) error { return h.Start(name) })
	a.addCommand("stop", "Stop a process gracefully on this host", func(h Host, _ context.Context, name string) error { return h.Stop(name) })
	a.addCommand("restart", "Restart a process gracefully on this host", func(h Host, _ context.Context, name string) error { return h.Restart(name) })
	a.addCommand("pause", "Stop fetching jobs: on all hosts with Redis or PostgreSQL, otherwise on this host", Host.Pause)
	a.addCommand("resume", "Fetch jobs again: on all hosts with Redis or PostgreSQL, otherwise on this host", Host.Resume)
}

func (a *API) addCommand(command, summary string, run func(Host, context.Context, string) error) {
	op := processOperation("POST /processes/{name}/"+command, command+"-process", summary)
	handle(a, op, func(ctx context.Context, in *NamePath) (Process, error) {
		var err error = &processes.UnknownProcessError{Name: in.Name}
		if host := a.host(); host != nil {
			err = run(host, ctx, in.Name)
		}
		pausing := command == "pause" || command == "resume"
		if err == nil {
			process, err := a.process(in.Name)
			process.Scope = a.scope(in.Name, pausing)
			halts := command == "pause" || command == "stop"
			if halts && a.service != nil && process.Scope == fleet.ScopeHost {
				process.RunningHosts = fleet.RunningElsewhere(ctx, a.service, in.Name)
			}
			return process, err
		}
		_, elsewhere := errors.AsType[*processes.UnknownProcessError](err)
		if elsewhere && a.service != nil && pausing {
			return a.pauseAtBroker(ctx, in.Name, command == "pause")
		}
		return Process{}, err
	})
}

// scope tells which hosts a command has reached. Without a service, that of a pause is unknown.
func (a *API) scope(name string, pausing bool) string {
	if pausing && a.service == nil {
		return ""
	}
	return fleet.ScopeOf(pausing && queueops.PausesAtBroker(a.service, name))
}

// pauseAtBroker pauses or resumes a process that other hosts run.
func (a *API) pauseAtBroker(ctx context.Context, name string, paused bool) (Process, error) {
	process, err := a.configured(name)
	if err != nil {
		return Process{}, err
	}
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	err = queueops.PauseQueue(ctx, a.service, name, paused)
	if errors.Is(err, errors.ErrUnsupported) {
		err = problem(http.StatusNotFound, "process %s does not run here, and transport %s has no shared pause: ask each host that runs it, or use /fleet/processes", name, process.Transport)
	}
	if err != nil {
		return Process{}, err
	}
	fleetPaused := fleet.IsPaused(ctx, a.service, name)
	return Process{
		Process: name, Transport: process.Transport, Queue: process.Queue, State: "not_hosted",
		Paused: paused || fleetPaused, FleetPaused: fleetPaused, Scope: fleet.ScopeAllHosts,
	}, nil
}
