package processes

import (
	"errors"
	"slices"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/loopwatch"
	"github.com/goconsumer/consumer/internal/base/mask"
	"github.com/goconsumer/consumer/internal/engineapi/jobrun"
	"github.com/goconsumer/consumer/internal/shared/supervision"
)

// ProcessStatus is one process's state. A process is ready when all its replicas
// are.
type ProcessStatus struct {
	Name         string
	Transport    string
	Queue        string
	State        supervision.State
	Ready        bool
	Reason       string // one sentence, when it is not running
	NeedsRestart bool   // too many stuck handlers, or a blocked engine; the OS process must be restarted
	Isolation    supervision.Isolation
	Replicas     int
	PIDs         []int // IDs of the child OS processes
	Running      int   // running handlers
	Held         int   // deliveries that are not settled, including the running ones
	Stuck        int   // handlers that ignored their cancellation and have not returned
	Finished     int64 // deliveries settled since the start
	Restarts     int64 // restarts after a crash

	Slots           int                  // jobs that the replicas can run at once
	Override        supervision.Override // see Manager.SetOverrides
	OverridePending bool                 // a child process has not confirmed its latest instruction yet
}

// combine derives a process's state from its replicas. The first unready replica supplies the
// reason.
func combine(replicas []core.Status, tried bool) (state supervision.State, reason string) {
	paused := true
	for _, s := range replicas {
		if !s.Ready && tried {
			return supervision.StateRetrying, s.Reason
		}
		if !s.Ready {
			return supervision.StateStarting, s.Reason
		}
		paused = paused && s.Paused
	}
	if paused {
		return supervision.StatePaused, ""
	}
	return supervision.StateRunning, ""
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
	case state == supervision.StateStarting:
		s.State, s.Reason = combine(health, tried)
		s.Ready = s.State == supervision.StateRunning || s.State == supervision.StatePaused
		s.NeedsRestart = slices.Contains(health, core.Status{Reason: loopwatch.Reason})
	default:
		s.Reason = "it is " + string(state)
	}
	s.Reason = mask.URL(s.Reason)
	return s
}
