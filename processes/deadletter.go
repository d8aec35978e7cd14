package processes

import (
	"context"
	"strings"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/deadops"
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
	case dead.Driver == DeadLogOnly:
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

// StrangersTo returns the comma-separated names of the processes that share a Redis
// dead-letter list with s but consume a queue of the same name on another transport. A replay
// of s must skip their dead letters.
func StrangersTo(s Spec, all []Spec) string {
	deadTransport := func(s Spec) string {
		if s.DeadLetter.Driver == DeadRedisList && s.DeadLetter.Transport != "" {
			return s.DeadLetter.Transport
		}
		return s.Transport
	}
	var names []string
	for _, other := range all {
		if other.Transport != s.Transport && other.Queue == s.Queue && deadTransport(other) == deadTransport(s) && other.DeadLetter.Prefix == s.DeadLetter.Prefix {
			names = append(names, other.Name)
		}
	}
	return strings.Join(names, ",")
}
