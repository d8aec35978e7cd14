package processes

import (
	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/deadops"
	"github.com/goconsumer/consumer/internal/shared/supervision"
)

// deadSink returns the process's external dead-letter sink, creating it on first use. It
// returns nil if the transport stores the dead letters.
func (p *process) deadSink() (core.DeadSink, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	switch {
	case p.sink != nil:
		return p.sink, nil
	case p.spec.DeadLetter.Driver == supervision.DeadLogOnly:
		p.sink = deadops.NewLogOnly(p.host.opts.Logger, p.spec.Name)
		return p.sink, nil
	}
	sink, err := p.host.opts.Resources.DeadSink(p.spec)
	if err == nil {
		p.sink = sink
	}
	return p.sink, err
}
