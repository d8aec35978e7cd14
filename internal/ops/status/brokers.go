package status

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/goconsumer/consumer/internal/base/writeerr"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/pgsql"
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
		switch {
		case b.isDown():
			problems = append(problems, brokerOutage(f, b, diagnose(ctx, f.deps.Connections, b.name, failed[0].Err)))
		case f.lacksStandby(b.name):
			problems = append(problems, brokerOutage(f, b, pgsql.ErrNoStandby))
		case len(failed) > 0: // For example, one node of a cluster or the store of the dead letters has failed.
			problems = append(problems, Problem{
				Severity: Warning, Subject: b.name, Processes: namesOf(failed),
				Message: fmt.Sprintf("transport %s answers, but counting the jobs of %s fails: %s", b.name, processNames(failed), describe(failed[0].Err)),
				Remedy:  remedyOf(failed[0].Err), Page: page("processes"), Command: command("doctor", "--process="+failed[0].Process),
				brief:  fmt.Sprintf("transport %s answers, but counting the jobs of %s fails", b.name, processNames(failed)),
				hidden: !slices.ContainsFunc(failed, func(q queue) bool { return !q.isDeadLetterStoreDown() }),
			})
		}
	}
	silent := slices.DeleteFunc(slices.Clone(f.queues()), func(q queue) bool { return q.Err != nil || q.isCounted() })
	if len(silent) > 0 {
		unknown = notCounted(silent)
	}
	return problems, unknown
}

func brokerOutage(f *facts, b broker, err error) Problem {
	title := "the broker of transport " + b.name
	cause := writeerr.CauseOf(err)
	problem := Problem{
		Severity: Critical, Subject: b.name, Processes: namesOf(b.queues), Message: title + " is unavailable",
		Remedy: remedyOf(err), Page: page("processes"), Command: command("doctor", "--process="+b.queues[0].Process),
		outage: outageOf(f.config, b.name, cause),
	}
	if cause == writeerr.Unreachable {
		problem.Message = cannotReach(f.deps.Settings, title)
	}
	if cause == writeerr.NoConnections {
		problem.Message = title + noConnectionLeft
	}
	others := f.othersFetching(b.name)
	if others > 0 && (cause == writeerr.Unreachable || cause == writeerr.Unknown) {
		problem.Severity = Warning
		problem.Message = cannotReach(f.deps.Settings, title) + ", while " + count(others, "other host can", "other hosts can")
	}
	problem.say(problem.Message, describe(err))
	return problem
}

func (f *facts) lacksStandby(transport string) bool {
	return errors.Is(f.writeProbes()[transport], pgsql.ErrNoStandby)
}

func (f *facts) isBrokerDown(name string) bool {
	return slices.ContainsFunc(f.brokers(), func(b broker) bool { return b.name == name && b.isDown() })
}

func outageOf(cfg *config.Config, transport string, cause writeerr.Cause) outage {
	return outage{user: "the queues of transport " + transport, server: serverOf(cfg, transport), cause: cause, broker: true}
}

// isDeadLetterStoreDown reports whether the dead letters of a queue are on the server of a store that is down.
func (q queue) isDeadLetterStoreDown() bool {
	server := cmp.Or(addressOf(q.config.DeadDatabase.URL), serverOf(q.facts.config, q.config.DeadLetter.Transport))
	return server != "" && slices.ContainsFunc(q.facts.stores(), func(store storeHealth) bool { return store.down != nil && store.server == server })
}

// brokerProblems returns the ids of the problems that keep the broker of a process from taking jobs.
func brokerProblems(cfg *config.Config, name string) []string {
	process := cfg.Destination(name)
	if process == nil {
		return nil
	}
	return []string{idOf("broker_down", process.Transport), idOf("broker_full", process.Transport)}
}
