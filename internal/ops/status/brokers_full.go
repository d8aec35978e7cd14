package status

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/slicex"
	"github.com/goconsumer/consumer/internal/base/wait"
	"github.com/goconsumer/consumer/internal/base/writeerr"
	"github.com/goconsumer/consumer/internal/brokerops"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/processes"
)

func brokersFull(_ context.Context, f *facts) (problems []Problem, unknown error) {
	for _, endpoint := range f.config.Transports {
		name := endpoint.Name
		processes := f.processesOn(name)
		if len(processes) == 0 {
			continue
		}
		since, refusal := f.refusalOf(name)
		if refusal == nil {
			err := f.writeProbes()[name]
			if err != nil && !f.lacksStandby(name) && !f.isBrokerDown(name) {
				unknown = cmp.Or(unknown, fmt.Errorf("transport %s: %w", name, err))
			}
			continue
		}
		cause := writeerr.CauseOf(refusal)
		condition := "full"
		if cause == writeerr.ReadOnly {
			condition = "read-only"
		}
		brief := fmt.Sprintf("the broker of transport %s is %s and refuses new jobs", name, condition)
		problems = append(problems, Problem{
			Severity: Critical, Subject: name, Processes: processes, Since: since,
			Message: brief + ": " + describe(refusal), brief: brief,
			Remedy: remedyOf(refusal), Page: page("dead-letters"), Command: command("doctor", "--process="+processes[0]),
			outage: outageOf(f.config, name, cause),
		})
	}
	return problems, unknown
}

// refusalOf returns why a broker takes no jobs, or nil. It asks the hosts, the stores on that server and the probe.
func (f *facts) refusalOf(transport string) (since time.Time, _ error) {
	if e, found := f.evidenceOfBroker(transport, writeerr.Cause.RefusesWrites); found {
		return e.First, e.err()
	}
	for _, store := range f.stores() {
		if store.transport == transport && store.refusal != nil {
			return store.since, store.refusal
		}
	}
	if err := f.writeProbes()[transport]; err != nil && writeerr.CauseOf(err).RefusesWrites() {
		return since, err
	}
	return since, nil
}

func (f *facts) processesOn(transport string) (names []string) {
	for _, process := range f.config.Processes {
		if process.Transport == transport && f.covers(process) {
			names = append(names, process.Name)
		}
	}
	return names
}

// probeWrites does not wait for the sample, in which a broker that hangs would use up the time of the others.
func probeWrites(ctx context.Context, f *facts) map[string]error {
	errs := wait.All(f.config.Transports, func(endpoint processes.Endpoint) error { return probeWrite(ctx, f, endpoint.Name) })
	byTransport := map[string]error{}
	for i, endpoint := range f.config.Transports {
		byTransport[endpoint.Name] = errs[i]
	}
	return byTransport
}

func probeWrite(ctx context.Context, f *facts, name string) error {
	bindings := slicex.Map(f.processesOn(name), func(process string) core.Binding { return f.deps.Binding(f.config.Process(process)) })
	if len(bindings) == 0 {
		return nil
	}
	_, checker, err := host.DriverAs[brokerops.CapacityChecker](f.deps.Connections, bindings[0].Process, "status")
	if errors.Is(err, errors.ErrUnsupported) {
		// A broker without this check goes down when it is full.
		return nil
	} else if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	cause, err := checker.Full(ctx, bindings)
	if cause != "" {
		return writeerr.Mark(writeerr.Full, errors.New(cause))
	}
	return err
}
