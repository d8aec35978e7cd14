package builtin

import "time"

// Requests receives what the workers of a pool ask of their host. Its methods are called concurrently,
// and must not block.
type Requests interface {
	// Pause names the processes that must fetch no jobs. It replaces the list of the previous call.
	Pause(processes []string)
	// Reload asks for what SIGHUP does. The worker that asks was started at the given time.
	Reload(startedAt time.Time)
	// Stop asks for a graceful shutdown.
	Stop()
}

// passOnRequests hands the requests in a message to the host.
func (w *worker) passOnRequests(l *line) {
	if w.requests == nil {
		return
	}
	if l.hasPause {
		w.requests.Pause(l.pause)
	}
	switch l.hostRequest {
	case "reload":
		w.requests.Reload(w.startedAt)
	case "stop":
		w.requests.Stop()
	}
}

// wantsStopSignal reports whether the worker has asked to learn of a graceful shutdown.
func (w *worker) wantsStopSignal() bool {
	h := w.hello.Load()
	return h != nil && h.stopSignal
}
