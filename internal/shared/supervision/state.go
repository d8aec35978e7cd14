// Package supervision has the terms in which the host directs package processes, and in which that answers: states,
// overrides, isolation, dead-letter drivers, errors and exit codes.
package supervision

// Override changes a process at run time, without a restart. The zero value changes nothing.
type Override struct {
	Paused      bool // independent of Pause and Resume; either one keeps the process paused
	Concurrency int  // handlers per replica; 0 = Spec.Concurrency
}

// Changes lists the processes that a Reload affected.
type Changes struct {
	Started   []string
	Restarted []string
	Stopped   []string
}

// State is the lifecycle state of a process.
type State string

// The states of a process.
const (
	StateStarting State = "starting" // the process has not subscribed yet
	StateRunning  State = "running"  // subscribed and fetching
	StatePaused   State = "paused"   // subscribed but not fetching
	StateRetrying State = "retrying" // recovering from a crash or an unreachable or unresponsive broker
	StateStopping State = "stopping" // draining
	StateStopped  State = "stopped"  // stopped on request
	StateFailed   State = "failed"   // setup error, crash loop, too many stuck handlers or GiveUpAfter
)
