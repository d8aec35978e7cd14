package fleet

import (
	"cmp"
	"maps"
	"os"
	"runtime/metrics"
	"strings"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/errtext"
	"github.com/goconsumer/consumer/internal/base/procfs"
	"github.com/goconsumer/consumer/internal/base/smallsort"
	"github.com/goconsumer/consumer/internal/engineapi/eventkind"
	"github.com/goconsumer/consumer/internal/shared/supervision"
	"github.com/goconsumer/consumer/processes"
)

// These limits bound the size of a heartbeat.
const (
	maxProcesses   = 1000
	maxLongest     = 5
	maxTextBytes   = 256
	maxReasonBytes = 400
)

// maxStartTime is how long a process may take to start before the host counts as degraded.
const maxStartTime = 30 * time.Second

// describe returns the heartbeat of this host. The caller holds mu.
func (a *agent) describe(statuses []processes.ProcessStatus) heartbeat {
	running := a.feature.Runner.Host()
	if cfg := a.feature.Config(); cfg != a.config {
		// The config is new. Fingerprint each of its sections and processes, and note the time if any has changed.
		parts := configParts(cfg, statuses)
		if a.config == nil || !maps.Equal(parts, a.parts) {
			a.partsSince = time.Now()
		}
		a.config = cfg
		a.parts = parts
	}
	h := HostStatus{
		ID: a.id, Name: a.name, PID: os.Getpid(), Version: errtext.Cut(running.Version(), maxTextBytes), Health: HealthOK,
		UptimeSeconds: secondsSince(a.started), MemoryBytes: ownMemory(), Config: combinedFingerprint(a.parts),
		ConfigSeconds: secondsSince(a.partsSince), Processes: []HostProcess{}, Longest: []HostJob{},
		ReloadError: shortReason(running.ReloadError()), RestartNeeded: a.feature.RestartNeeded(),
		CredentialsError: shortReason(a.feature.Connections.CredentialsError()),
	}
	for _, s := range statuses {
		h.Slots = h.Slots + s.Slots
		h.Busy = h.Busy + s.Running
		if s.Stuck > 0 || s.State == supervision.StateRetrying || s.State == supervision.StateFailed || a.failsToStart(s.Name) {
			h.Health = HealthDegraded
		}
		for _, pid := range s.PIDs {
			resident, _ := procfs.Resident(pid) // 0 if the child has just exited
			h.MemoryBytes += resident
		}
		longest := longestJobs(running.Manager(), s)
		h.Longest = append(h.Longest, longest...)
		if len(h.Processes) < maxProcesses {
			process := a.describeProcess(s)
			// If slow jobs block all slots of the process, add their type and the duration.
			a.blocks.of(s.Name).describe(&process, longest)
			h.Processes = append(h.Processes, process)
		}
	}
	h.IgnoredOptions = a.ignored.current()
	smallsort.Stable(h.Longest, func(a, b HostJob) int { return cmp.Compare(b.RunningSeconds, a.RunningSeconds) })
	h.Longest = h.Longest[:min(len(h.Longest), maxLongest)]
	isolated := a.suspect.Load()
	if isolated != nil {
		h.Suspect = new(isolated.HostJob)
		h.Suspect.RunningSeconds = secondsSince(isolated.at)
	}
	if a.stopping.Load() {
		h.Health = HealthStopping
	}
	return heartbeat{HostStatus: h, ConfigParts: a.parts, Connections: a.connections(statuses)}
}

// suspect is a suspected poison job. The host has stopped its other work to run the job alone.
type suspect struct {
	HostJob
	at time.Time
}

// listenerOf returns the listener that collects what a heartbeat says about the jobs of a process.
func (a *agent) listenerOf(process string) core.Listener {
	block := a.blocks.of(process)
	return func(e *core.Event) {
		block.listen(e)
		a.noteIgnoredOption(e)
		if e.Kind == eventkind.Suspect {
			job := HostJob{ID: errtext.Cut(e.Job.ID, maxTextBytes), Type: errtext.Cut(e.Job.Type, maxTextBytes), Process: process}
			a.suspect.Store(&suspect{HostJob: job, at: time.Now()})
		}
	}
}

// longestJobs returns the jobs of a process that have been running longest. It skips an idle process, because the
// manager would search all processes for it.
func longestJobs(m *processes.Manager, s processes.ProcessStatus) (jobs []HostJob) {
	if s.Running == 0 && s.Stuck == 0 {
		return nil
	}
	for _, job := range m.LongestRunning(s.Name) {
		listed := HostJob{
			ID: errtext.Cut(job.ID, maxTextBytes), Type: errtext.Cut(job.Type, maxTextBytes), Process: s.Name, RunningSeconds: secondsSince(job.Started),
		}
		if !job.Progressed.IsZero() {
			listed.ProgressSeconds = max(secondsSince(job.Progressed), time.Millisecond.Seconds())
		}
		jobs = append(jobs, listed)
	}
	return jobs
}

func (a *agent) describeProcess(s processes.ProcessStatus) HostProcess {
	p := HostProcess{
		Process: s.Name, Transport: s.Transport, Queue: s.Queue,
		State: string(s.State), Ready: s.Ready, Reason: shortReason(s.Reason),
		Replicas: s.Replicas, Slots: s.Slots, Busy: s.Running, Held: s.Held, Stuck: s.Stuck, Restarts: s.Restarts,
		FleetPaused: s.Override.Paused, FleetConcurrency: s.Override.Concurrency, Pending: s.OverridePending,
		FailsToStart: a.failsToStart(s.Name),
	}
	if configured := a.config.Process(s.Name); configured != nil { // nil while a removed process drains
		p.Concurrency = configured.Concurrency
	}
	p.AddressID = a.feature.addressID(s)
	return p
}

// shortReason limits a reason to maxReasonBytes. It first removes the stack frames of a long one. The error message
// may be in the middle of those, where truncation would lose it.
func shortReason(reason string) string {
	if len(reason) > maxReasonBytes && strings.Contains(reason, "\n") {
		reason = errtext.Cause(reason)
	}
	return errtext.Cut(reason, maxReasonBytes)
}

// failsToStart reports whether a process has taken longer than maxStartTime, as it does if its workers
// cannot load their code. The caller holds mu.
func (a *agent) failsToStart(process string) bool {
	since, starting := a.startingSince[process]
	return starting && time.Since(since) >= maxStartTime
}

func secondsSince(t time.Time) float64 { return float64(max(time.Since(t).Milliseconds(), 0)) / 1000 }

// ownMemory is the resident memory, or without /proc the memory that the Go runtime holds.
func ownMemory() int64 {
	if resident, err := procfs.Resident(os.Getpid()); err == nil {
		return resident
	}
	samples := []metrics.Sample{{Name: "/memory/classes/total:bytes"}, {Name: "/memory/classes/heap/released:bytes"}}
	metrics.Read(samples)
	return int64(samples[0].Value.Uint64() - samples[1].Value.Uint64())
}
