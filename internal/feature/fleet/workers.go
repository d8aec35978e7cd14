package fleet

import (
	"context"

	"github.com/goconsumer/consumer/internal/base/slicex"
	"github.com/goconsumer/consumer/internal/shared/supervision"
	"github.com/goconsumer/consumer/processes"
)

// Worker is a process that a live host runs.
type Worker struct {
	Process, Transport, Queue string
	// AddressID is empty while the process drains after a reload.
	AddressID string

	Fetching   bool
	Connecting bool // it may have begun to fetch since its heartbeat
	Held       int  // jobs that it has received and not settled
	Running    int
}

// ReadWorkers returns the workers of this host as they are, and those of other hosts as of their
// heartbeats. seesAll is false if there may be further hosts.
func (f *Feature) ReadWorkers(ctx context.Context) (workers []Worker, seesAll bool) {
	own := f.OwnID()
	if running := f.Runner.Host(); running != nil {
		for _, status := range running.Manager().Status() {
			workers = appendWorker(workers, HostProcess{
				Process: status.Name, Transport: status.Transport, Queue: status.Queue, State: string(status.State), Held: status.Held,
				Busy: status.Running, AddressID: f.addressID(status),
			})
		}
	}
	if cfg := f.StateConfig().State; cfg != nil && cfg.Transport == "" && !f.Stores.InFleet() {
		return workers, true // no other host can use a store in this one's memory
	}
	opened, _, err := f.Stores.FleetStore()
	if err != nil {
		return workers, false
	}
	r, err := storeOn(opened.Quiet()).readRoster(ctx)
	seesAll = err == nil && !r.reconnecting() && len(r.hosts) < maxHosts
	for _, h := range r.hosts {
		seesAll = seesAll && (h.ID == own || h.Health == HealthLost || h.listsAllProcesses())
		for _, p := range h.Processes {
			if h.ID != own && h.Health != HealthLost {
				workers = appendWorker(workers, p)
			}
		}
	}
	return workers, seesAll
}

// addressID is empty for a process that drains after a reload has removed it or changed its queue.
func (f *Feature) addressID(status processes.ProcessStatus) string {
	configured := f.Config().Process(status.Name)
	if configured == nil || configured.Transport != status.Transport || configured.Queue != status.Queue {
		return ""
	}
	return f.Queues.AddressID(configured)
}

func appendWorker(workers []Worker, p HostProcess) []Worker {
	if !p.works() {
		return workers
	}
	w := Worker{Process: p.Process, Transport: p.Transport, Queue: p.Queue, Fetching: p.State == string(supervision.StateRunning)}
	w.AddressID = p.AddressID
	w.Running = p.Busy
	w.Connecting = p.State == string(supervision.StateStarting) || p.State == string(supervision.StateRetrying)
	w.Held = p.Held
	return append(workers, w)
}

func (p HostProcess) works() bool {
	return p.State != string(supervision.StateStopped) && p.State != string(supervision.StateFailed)
}

// listsAllProcesses reports whether the heartbeat has room for every process that can run a job.
func (h HostStatus) listsAllProcesses() bool {
	listed := slicex.Sum(h.Processes, func(p HostProcess) int { return p.Slots })
	return listed >= h.Slots
}
