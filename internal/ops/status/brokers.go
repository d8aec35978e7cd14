package status

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/pgsql"
	"github.com/goconsumer/consumer/transport"
)

// broker is a transport with the queues on it.
type broker struct {
	name   string
	queues []queue
}

func (f *facts) brokers() (all []broker) {
	for _, q := range f.queues() {
		i := slices.IndexFunc(all, func(b broker) bool { return b.name == q.Transport })
		if i < 0 {
			i, all = len(all), append(all, broker{name: q.Transport})
		}
		all[i].queues = append(all[i].queues, q)
	}
	return all
}

// isDown reports whether the broker has answered for none of its queues.
func (b broker) isDown() bool {
	return !slices.ContainsFunc(b.queues, func(q queue) bool { return q.Err == nil || q.Ready != nil })
}

func brokersDown(ctx context.Context, f *facts) (problems []Problem, unknown error) {
	for _, b := range f.brokers() {
		failed := slices.DeleteFunc(slices.Clone(b.queues), func(q queue) bool { return q.Err == nil })
		if len(failed) == 0 {
			continue
		}
		first := failed[0]
		problem := Problem{
			Severity: Critical, Subject: b.name, Processes: namesOf(failed),
			Message: fmt.Sprintf("the broker of transport %s is unavailable: %s", b.name, describe(first.Err)),
			Remedy:  cmp.Or(pgsql.Remedy(first.Err), "start or unblock the server, or correct its address or permissions"),
			Page:    page("processes"), Command: command("doctor", "--process="+first.Process),
		}
		if b.isDown() {
			problem.outage = f.outageOf(b.name, rootCause(first.Err))
			f.nameFullPool(ctx, &problem, b.name, first.Err)
		} else {
			// Only a part has failed, for example one node of a cluster or the store of the dead letters.
			problem.Severity = Warning
			problem.hidden = !slices.ContainsFunc(failed, func(q queue) bool { return !f.isDeadLetterStoreDown(q) })
			problem.Message = fmt.Sprintf("transport %s answers, but counting the jobs of %s fails: %s", b.name, processNames(failed), describe(first.Err))
		}
		problems = append(problems, problem)
	}
	silent := slices.DeleteFunc(slices.Clone(f.queues()), func(q queue) bool { return q.Err != nil || q.isCounted() })
	if len(silent) > 0 {
		unknown = notCounted(silent)
	}
	return problems, unknown
}

func brokersFull(ctx context.Context, f *facts) (problems []Problem, unknown error) {
	// It does not wait for the sample, in which a broker that hangs would use up the time of the others.
	bindings, names := map[string][]core.Binding{}, map[string][]string{}
	for _, process := range f.config.Processes {
		if f.covers(process) {
			bindings[process.Transport] = append(bindings[process.Transport], f.service.Binding(process))
			names[process.Transport] = append(names[process.Transport], process.Name)
		}
	}
	endpoints := f.config.Transports
	causes, errs := make([]string, len(endpoints)), make([]error, len(endpoints))
	var group sync.WaitGroup
	for i, endpoint := range endpoints {
		if own := bindings[endpoint.Name]; len(own) > 0 {
			group.Go(func() { causes[i], errs[i] = whyFull(ctx, f.service, own) })
		}
	}
	group.Wait()
	for i, endpoint := range endpoints {
		if errs[i] != nil && !f.isBrokerDown(endpoint.Name) {
			unknown = cmp.Or(unknown, fmt.Errorf("transport %s: %w", endpoint.Name, errs[i]))
		}
		if causes[i] != "" {
			problems = append(problems, Problem{
				Severity: Critical, Subject: endpoint.Name, Processes: names[endpoint.Name],
				Message: fmt.Sprintf("the broker of transport %s is full and refuses new jobs: %s", endpoint.Name, causes[i]),
				Remedy:  "give it more memory or disk space, or purge dead letters",
				Page:    page("dead-letters"), Command: command("doctor", "--process="+names[endpoint.Name][0]),
				outage: f.outageOf(endpoint.Name, causeFull),
			})
		}
	}
	return problems, unknown
}

// whyFull asks the broker that the bindings share.
func whyFull(ctx context.Context, s *host.Service, bindings []core.Binding) (cause string, err error) {
	_, checker, err := host.DriverAs[transport.CapacityChecker](s, bindings[0].Process, "status")
	if errors.Is(err, errors.ErrUnsupported) {
		// A broker without this check goes down when it is full.
		return "", nil
	} else if err != nil {
		return "", err
	}
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	return checker.Full(ctx, bindings)
}

func (f *facts) isBrokerDown(name string) bool {
	return slices.ContainsFunc(f.brokers(), func(b broker) bool { return b.name == name && b.isDown() })
}

func (f *facts) outageOf(transport, cause string) outage {
	return outage{user: "the queues of transport " + transport, server: serverOf(f.config, transport), cause: cause, broker: true}
}

// isDeadLetterStoreDown reports whether the dead letters of a queue are on the server of a store that is down.
func (f *facts) isDeadLetterStoreDown(q queue) bool {
	server := cmp.Or(addressOf(q.config.DeadDatabase.URL), serverOf(f.config, q.config.DeadLetter.Transport))
	return server != "" && slices.ContainsFunc(f.stores(), func(store storeHealth) bool { return store.down != nil && store.server == server })
}

// brokerProblems returns the ids of the problems that keep the broker of a process from taking jobs.
func (f *facts) brokerProblems(name string) []string {
	process := f.config.Process(name)
	if process == nil {
		return nil
	}
	return []string{idOf("broker_down", process.Transport), idOf("broker_full", process.Transport)}
}

// poolProbeTimeout fits between the time limits of a sample and of the whole check.
const poolProbeTimeout = time.Second

// nameFullPool corrects the problem of a server that has not answered, if a pooler in front of it is the cause.
func (f *facts) nameFullPool(ctx context.Context, problem *Problem, transport string, cause error) {
	if rootCause(cause) != causeUnreachable {
		return
	}
	driver, _ := f.service.CurrentDriver(transport) // Without a driver there is no pool.
	database, isSQL := driver.(host.SQLDriver)
	if !isSQL {
		return
	}
	pooled, ok := database.StoreDB().(interface{ FullPool(context.Context) string })
	if !ok {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, poolProbeTimeout)
	defer cancel()
	pool := pooled.FullPool(ctx)
	if pool != "" {
		problem.Message = strings.TrimSuffix(problem.Message, describe(cause)) + "its pooler answers, but " + pool + " has no free connection"
		problem.Remedy = "end the long transactions that fill the pool, or raise its size; if it is empty, the pooler cannot reach PostgreSQL"
	}
}
