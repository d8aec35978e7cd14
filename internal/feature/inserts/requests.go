package inserts

import (
	"context"
	"fmt"
	"slices"

	"github.com/goconsumer/consumer/internal/brokerops"
	"github.com/goconsumer/consumer/internal/config"
)

// A transaction makes no change to the stores itself: their rules would keep rows locked until its end, and could fail it.
// It inserts a request, which exists if and only if it commits. A host carries that out on the usual path, and so does any
// program that asks for its subject before then.

// Accept sets the function that carries out the requests of a kind. That must be safe to repeat, and to call concurrently.
// Call Accept only while the program is built.
func (f *Feature) Accept(kind brokerops.RequestKind, apply func(ctx context.Context, body []byte) error) {
	f.appliers[kind] = apply
}

// CarryOut does now what a host would do later for the requests about an id, or about any if that is empty.
// An error leaves a request to the hosts.
func (f *Feature) CarryOut(ctx context.Context, kind brokerops.RequestKind, subject string) {
	ctx, cancel := context.WithTimeout(ctx, findTimeout)
	defer cancel()
	for _, process := range f.oneOfEachTransport() {
		_ = f.carryOutAll(ctx, f.Connections.InserterOf(process), brokerops.RequestFilter{Kind: kind, Subject: subject})
	}
}

func (f *Feature) carryOutAll(ctx context.Context, driver brokerops.Inserter, filter brokerops.RequestFilter) error {
	for {
		n, err := f.carryOutSome(ctx, driver, filter)
		if n == 0 || err != nil {
			return err
		}
	}
}

func (f *Feature) carryOutSome(ctx context.Context, driver brokerops.Inserter, filter brokerops.RequestFilter) (int, error) {
	return driver.CarryOut(ctx, filter, func(r brokerops.Request) error {
		apply, isKnown := f.appliers[r.Kind]
		if !isKnown {
			return fmt.Errorf("a transaction has left a request of the kind %q, which needs a later release", r.Kind)
		}
		return apply(ctx, r.Body)
	})
}

// oneOfEachTransport returns a process for each transport whose queues are tables. A client without a config file
// may know no queue, so a process can be a mere stand-in.
func (f *Feature) oneOfEachTransport() (found []*config.Process) {
	candidates := f.KnownProcesses()
	for _, endpoint := range f.Config().Transports {
		standIn := new(config.Process)
		standIn.Transport = endpoint.Name
		candidates = append(candidates, standIn)
	}
	for _, process := range candidates {
		isListed := slices.ContainsFunc(found, func(p *config.Process) bool { return p.Transport == process.Transport })
		if !isListed && f.Connections.InserterOf(process) != nil {
			found = append(found, process)
		}
	}
	return found
}
