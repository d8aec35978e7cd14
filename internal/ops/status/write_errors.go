package status

import (
	"context"
	"fmt"

	"github.com/goconsumer/consumer/internal/base/writeerr"
	"github.com/goconsumer/consumer/internal/feature/outcome"
)

// These checks believe what programs report about their own writes. A probe is small and comes from one host, so it
// can succeed while those fail. The checks of failing jobs say so if the reports cannot be read.

func readReports(ctx context.Context, f *facts) (outcome.Reports, error) {
	if f.stateStore().down != nil {
		return f.deps.Outcomes.ReadOwn(), errStateDown
	}
	return f.deps.Outcomes.ReadAll(ctx)
}

// evidence sums up several series of write errors. Its Series is the oldest one, with the count of all.
type evidence struct {
	writeerr.Series
	hosts    []outcome.Host
	subjects []string
}

func (f *facts) evidenceOf(selects func(writeerr.Series) bool) (e evidence, found bool) {
	reports, _ := f.reports()
	for _, t := range reports.WriteErrors {
		if !selects(t.Series) {
			continue
		}
		if found {
			e.Count += t.Count
		} else {
			e.Series = t.Series
		}
		found = true
		e.hosts = append(e.hosts, t.Host)
		e.subjects = append(e.subjects, t.Subject)
	}
	e.subjects = distinct(e.subjects)
	return e, found
}

func (f *facts) evidenceOfBroker(transport string, selects func(writeerr.Cause) bool) (_ evidence, found bool) {
	return f.evidenceOf(func(t writeerr.Series) bool {
		process := f.config.Destination(t.Subject)
		return t.Action != writeerr.Store && process != nil && process.Transport == transport && selects(t.Cause)
	})
}

// err stands for the failed writes as the error of a probe would.
func (e evidence) err() error {
	return writeerr.Mark(e.Cause, fmt.Errorf("%s failed on %s with: %s", count(e.Count, "write", "writes"), hostNames(e.hosts), shorten(e.Error)))
}

// withWriteErrors corrects the health of a store that has passed its probe.
func (f *facts) withWriteErrors(h storeHealth) storeHealth {
	e, found := f.evidenceOf(func(t writeerr.Series) bool { return t.Action == writeerr.Store && t.Subject == h.subject })
	if found && h.down == nil && !h.full {
		h = h.judge(e.err())
	}
	h.since = e.First
	return h
}

// slowLookups reports a tracking store that passes its probe, but holds jobs up.
func slowLookups(_ context.Context, f *facts) ([]Problem, error) {
	e, found := f.evidenceOf(func(t writeerr.Series) bool { return t.Action == writeerr.Lookup })
	if !found || f.trackingStore().down != nil {
		return nil, nil
	}
	message := fmt.Sprintf("the tracking store answers %s slowly, which limits the rate of jobs", hostNames(e.hosts))
	return []Problem{{
		Severity: Warning, Subject: "tracking", Since: e.First,
		Message: message, brief: message,
		Remedy: "lower the load on its server or the delay to it",
		Page:   page("hosts"), Command: command("doctor"),
		key: "tracking:slow",
	}}, nil
}

// failingPublishes covers the causes that brokersFull and fullSubscribers do not.
func failingPublishes(ctx context.Context, f *facts) (problems []Problem, _ error) {
	for _, endpoint := range f.config.Transports {
		e, found := f.evidenceOfBroker(endpoint.Name, func(c writeerr.Cause) bool {
			return !c.RefusesWrites() && c != writeerr.Lost && c != writeerr.PartlyDelivered
		})
		if !found {
			continue
		}
		problem := Problem{
			Severity: Critical, Subject: endpoint.Name, Processes: e.subjects, Since: e.First,
			Message: fmt.Sprintf("jobs cannot be published to transport %s: %s", endpoint.Name, e.err()),
			brief:   fmt.Sprintf("jobs cannot be published to transport %s from %s", endpoint.Name, hostNames(e.hosts)),
			Remedy:  "restore the connection of those hosts to the broker, or remove the cause of its refusal",
			Page:    page("hosts"), Command: command("doctor", "--process="+e.Subject),
			key: endpoint.Name + ":publish", explainedBy: brokerProblems(f.config, e.Subject),
		}
		if lock := tableLock(ctx, f.deps.Connections, endpoint.Name); lock != nil {
			problem.Message += "; " + lock.Error()
			problem.Remedy = tableLockRemedy
		}
		problems = append(problems, problem)
	}
	return problems, nil
}

func lostData(_ context.Context, f *facts) (problems []Problem, _ error) {
	for _, endpoint := range f.config.Transports {
		e, found := f.evidenceOfBroker(endpoint.Name, func(c writeerr.Cause) bool { return c == writeerr.Lost })
		if !found {
			continue
		}
		problems = append(problems, Problem{
			Severity: Warning, Subject: endpoint.Name, Processes: e.subjects, Since: e.First,
			Message: fmt.Sprintf("any jobs that waited in transport %s are gone: %s saw that %s", endpoint.Name, hostNames(e.hosts), e.Error),
			brief:   fmt.Sprintf("any jobs that waited in transport %s are gone", endpoint.Name),
			Remedy:  "publish the ready, delayed and retrying jobs again, and turn on the server's persistence",
			Page:    page("history"), Command: command("doctor", "--process="+e.Subject),
			key: "transport:" + endpoint.Name, hasLasted: true,
		})
	}
	return problems, nil
}

func unreadLogs(_ context.Context, f *facts) ([]Problem, error) {
	e, found := f.evidenceOf(func(t writeerr.Series) bool { return t.Action == writeerr.Log })
	if !found {
		return nil, nil
	}
	return []Problem{{
		Severity: Warning, Subject: e.hosts[0].Name, Since: e.First,
		Message: fmt.Sprintf("%s dropped %s: %s", hostNames(e.hosts), count(e.Count, "log line", "log lines"), e.Error),
		brief:   fmt.Sprintf("%s dropped %s", hostNames(e.hosts), count(e.Count, "log line", "log lines")),
		Remedy:  "restart the program that collects the log; jobs go on meanwhile",
		Page:    page("hosts", "q", e.hosts[0].Name), Command: command("hosts"),
		key: "host:log", hasLasted: true,
	}}, nil
}
