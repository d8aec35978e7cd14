package processes

import (
	"context"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/deadops"
	"github.com/goconsumer/consumer/internal/shared/supervision"
)

// deadSink returns the process's external dead-letter sink, creating it on first use. It
// returns nil if the transport stores the dead letters.
func (p *process) deadSink() (core.DeadSink, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.sink == nil {
		sink, err := p.makeDeadSink()
		if err != nil {
			return nil, err
		}
		p.sink = sink
	}
	return p.sink, nil
}

func (p *process) makeDeadSink() (core.DeadSink, error) {
	dead := p.spec.DeadLetter
	switch {
	case dead.Driver == supervision.DeadLogOnly:
		return deadops.NewLogOnly(p.host.opts.Logger, p.spec.Name), nil
	case p.host.opts.Resources != nil:
		return p.host.opts.Resources.DeadSink(p.spec)
	case p.deadEndpoint == Endpoint{}:
		return nil, nil
	case p.host.opts.DeadSink == nil:
		return nil, core.SetupKeyf("dead_letter.driver", "this program cannot keep dead letters on another transport; set dead_letter.driver: auto")
	}
	driver, err := p.host.drivers.open(p.deadEndpoint)
	if err != nil {
		return nil, err
	}
	return p.host.opts.DeadSink(p.deadEndpoint, driver, p.spec)
}

// countDead returns the number of dead letters, or nil if the sink cannot count them. Without
// an external sink it returns own, the transport's count.
func (p *process) countDead(ctx context.Context, own *int64) (*int64, error) {
	sink, err := p.deadSink()
	if err != nil || sink == nil {
		return own, err
	}
	counter, ok := sink.(interface {
		Count(ctx context.Context) (int64, error)
	})
	if !ok {
		return nil, nil
	}
	n, err := counter.Count(ctx)
	if err != nil {
		return nil, err
	}
	return &n, nil
}
