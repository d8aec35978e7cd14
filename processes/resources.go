package processes

import "github.com/goconsumer/consumer/core"

// Resources supplies a Manager with drivers and dead-letter sinks that the rest of the
// program also uses. The Manager does not close them. Methods may be called concurrently
// and must not wait for a broker.
type Resources interface {
	// Driver returns the same driver each time it is called with an endpoint.
	Driver(Endpoint) (core.Driver, error)
	// DeadSink returns where a process stores dead letters, or nil for its own transport.
	DeadSink(Spec) (core.DeadSink, error)
}

func (p *process) driver() (core.Driver, error) {
	if p.host.hasEnded.Load() {
		return nil, core.ErrClosed
	}
	return p.host.opts.Resources.Driver(p.endpoint)
}
