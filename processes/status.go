package processes

import (
	"errors"
	"slices"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/loopwatch"
	"github.com/goconsumer/consumer/internal/base/mask"
	"github.com/goconsumer/consumer/internal/engineapi/jobrun"
)

// State is the lifecycle state of a process.
type State string

const (
	StateStarting State = "starting" // the process has not subscribed yet
	StateRunning  State = "running"  // subscribed and fetching
	StatePaused   State = "paused"   // subscribed but not fetching
	StateRetrying State = "retrying" // recovering from a crash or an unreachable or unresponsive broker
	StateStopping State = "stopping" // draining
	StateStopped  State = "stopped"  // stopped on request
	StateFailed   State = "failed"   // setup error, crash loop, too many stuck handlers or GiveUpAfter
)

// ProcessStatus is one process's state. A process is ready when all its replicas
// are.
type ProcessStatus struct {
	Name         string
	Transport    string
	Queue        string
	State        State
	Ready        bool
	Reason       string // one sentence, when it is not running
	NeedsRestart bool   // too many stuck handlers, or a blocked engine; the OS process must be restarted
	Isolation    Isolation
	Replicas     int
	PIDs         []int // IDs of the child OS processes
	Running      int   // running handlers
	Held         int   // deliveries that are not settled, including the running ones
	Stuck        int   // handlers that ignored their cancellation and have not returned
	Finished     int64 // deliveries settled since the start
	Restarts     int64 // restarts after a crash

	Slots           int      // jobs that the replicas can run at once
	Override        Override // see Manager.SetOverrides
	OverridePending bool     // a child process has not confirmed its latest instruction yet
}

// combine derives a process's state from its replicas. The first unready replica supplies the
// reason.
func combine(replicas []core.Status, tried bool) (state State, reason string) {
	paused := true
	for _, s := range replicas {
		if !s.Ready && tried {
			return StateRetrying, s.Reason
		}
		if !s.Ready {
			return StateStarting, s.Reason
		}
		paused = paused && s.Paused
	}
	if paused {
		return StatePaused, ""
	}
	return StateRunning, ""
}

func (p *process) status() ProcessStatus {
	s := ProcessStatus{
		Name: p.spec.Name, Transport: p.spec.Transport, Queue: p.spec.Queue,
		Isolation: p.spec.Isolation, Replicas: len(p.replicas), Override: p.override(),
	}
	var health []core.Status
	tried := false
	for _, r := range p.replicas {
		r.addTo(&s)
		health = append(health, r.health())
		tried = tried || r.tried.Load()
	}
	p.mu.Lock()
	state, err := p.state, p.err
	p.mu.Unlock()
	s.State = state
	switch {
	case err != nil:
		s.Reason = err.Error()
		s.NeedsRestart = errors.Is(err, jobrun.ErrTooManyStuck)
	case state == StateStarting:
		s.State, s.Reason = combine(health, tried)
		s.Ready = s.State == StateRunning || s.State == StatePaused
		s.NeedsRestart = slices.Contains(health, core.Status{Reason: loopwatch.Reason})
	default:
		s.Reason = "it is " + string(state)
	}
	s.Reason = mask.URL(s.Reason)
	return s
}
