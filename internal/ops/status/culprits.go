package status

import (
	"context"
	"fmt"

	"github.com/goconsumer/consumer/internal/base/writeerr"
	"github.com/goconsumer/consumer/internal/feature/fleet"
	"github.com/goconsumer/consumer/internal/feature/outcome"
)

func hostOf(h fleet.HostStatus) outcome.Host { return outcome.Host{Name: h.Name, PID: h.PID} }

// culprits returns the live hosts on which most attempts of a type fail, if the other hosts get its jobs done.
func (record failureRecord) culprits(all failureRate) (hosts []outcome.Host) {
	byHost := map[outcome.Host][]outcome.Tally{}
	for _, t := range record.Tallies {
		byHost[t.Host] = append(byHost[t.Host], t)
	}
	overview, _ := record.facts.hosts()
	hasHealthyHost := false
	completedElsewhere := all.completed
	for _, h := range overview.Hosts {
		if _, runs := liveProcess(h, record.Process); !runs {
			continue
		}
		own := currentRate(minutesOf(byHost[hostOf(h)]))
		switch {
		case own.failed >= minFailures && 2*own.failed >= own.attempts:
			hosts = append(hosts, hostOf(h))
			completedElsewhere -= own.completed
		case float64(own.failed) <= minFailedShare*float64(own.attempts):
			hasHealthyHost = true
		}
	}
	if !hasHealthyHost || completedElsewhere <= 0 {
		return nil
	}
	return hosts
}

func (p *Problem) blame(hosts []outcome.Host) {
	if len(hosts) > 0 {
		p.add("; they fail on " + hostNames(hosts) + ", and succeed on others")
		p.Remedy = "compare the environment and the code of those hosts; " + p.Remedy
	}
}

// DescribeHosts is fleet.Describe, in which a host is also degraded if a problem blames it.
func DescribeHosts(ctx context.Context, deps *Deps) (fleet.Overview, error) {
	overview, err := deps.Fleet.Describe(ctx)
	if err != nil {
		return overview, err
	}
	f := newFacts(ctx, deps, nil)
	// The store has just answered.
	f.stateStore = func() storeHealth { return storeHealth{} }
	f.hosts = func() (fleet.Overview, error) { return overview, nil }
	// The list of hosts stands without the reports.
	reports, _ := f.reports()
	rates, _ := f.rates()
	for _, record := range reports.Types {
		culprits := failureRecord{record, f}.culprits(rates[typeKey(record.Process, record.Type)])
		for _, culprit := range culprits {
			degrade(&overview, culprit, record.Process, fmt.Sprintf("fails the jobs of type %q, which succeed on other hosts", record.Type))
		}
	}
	for _, t := range reports.WriteErrors {
		if t.Action != writeerr.Keep && t.Action != writeerr.Lookup {
			degrade(&overview, t.Host, "", "has failed to write: "+shorten(t.Error))
		}
	}
	return overview, nil
}

// degrade gives a host at most one warning.
func degrade(overview *fleet.Overview, culprit outcome.Host, process, reason string) {
	for i, h := range overview.Hosts {
		if hostOf(h) != culprit || h.Health != fleet.HealthOK {
			continue
		}
		overview.Hosts[i].Health = fleet.HealthDegraded
		overview.Warnings = append(overview.Warnings, fleet.Warning{
			Kind: fleet.WarningHostFailing, Process: process, HostIDs: []string{h.ID}, Message: hostNames([]outcome.Host{culprit}) + " " + reason,
		})
	}
}
