package status

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/goconsumer/consumer/internal/feature/fleet"
	"github.com/goconsumer/consumer/internal/feature/outcome"
	"github.com/goconsumer/consumer/internal/shared/supervision"
	"github.com/goconsumer/consumer/internal/state"
)

// deployTime is how long hosts may disagree on the config, as they do in a rolling deploy.
const deployTime = 10 * time.Minute

var errOneHost = errors.New("hosts share no state store, so only this host is known")

// allHosts is facts.hosts with an error if the list may lack hosts.
func (f *facts) allHosts() (fleet.Overview, error) {
	overview, err := f.hosts()
	if err != nil {
		return overview, err
	}
	if overview.Scope == fleet.ScopeHost {
		return overview, errOneHost
	}
	for _, warning := range overview.Warnings {
		if warning.Kind == fleet.WarningTooManyHosts {
			return overview, errors.New(warning.Message)
		}
	}
	return overview, nil
}

// hostedBy returns the processes of hosts, sorted.
func hostedBy(hosts ...fleet.HostStatus) (names []string) {
	for _, h := range hosts {
		for _, p := range h.Processes {
			names = append(names, p.Process)
		}
	}
	return distinct(names)
}

// incidentOfHosts is that of all lost and crashing hosts.
const incidentOfHosts = "host_lost"

// longSilence is more than a restart takes.
const longSilence = 30 * time.Second

func lostHosts(ctx context.Context, f *facts) (problems []Problem, _ error) {
	overview, err := f.allHosts()
	if err == nil {
		problems, err = repeatedCrashes(ctx, f)
	}
	// A host that has just started may be about to replace a lost one, but not several.
	silent := 0
	for _, h := range overview.Hosts {
		if overview.At.Sub(h.SeenAt) >= longSilence {
			silent++
		}
		if h.Health == fleet.HealthLost {
			problems = append(problems, Problem{
				Severity: Warning, Subject: h.Name, Processes: hostedBy(h), Incident: incidentOfHosts,
				key: h.ID, hasLasted: silent >= minCrashes, Since: ago(overview.At.Sub(h.SeenAt)),
				Message: fmt.Sprintf("host %s (pid %d) has been silent for %s", h.Name, h.PID, span(overview.At.Sub(h.SeenAt))),
				Remedy:  "restart it, or restore its connection to the state store; if it is gone for good, run: " + command("hosts", "forget", h.ID),
				Page:    page("hosts", "q", fleet.HealthLost), Command: command("hosts"),
			})
		}
	}
	return problems, err
}

// faultOf says why a process of a live host does not do all its work, or returns "".
func faultOf(p fleet.HostProcess) string {
	switch {
	case p.State == string(supervision.StateFailed):
		return shorten(p.Reason)
	case p.Stuck > 0:
		return count(int64(p.Stuck), "handler is", "handlers are") + " stuck"
	case p.State == string(supervision.StateRetrying), p.FailsToStart:
		return shorten(p.Reason)
	}
	return ""
}

func failingProcesses(_ context.Context, f *facts) (problems []Problem, _ error) {
	type tally struct {
		hosts, fetching    int
		failing            []outcome.Host
		transport, example string
		// A host in a grace period shows that the state store is back, while others may still report its outage.
		inGrace bool
		// A stuck handler or a process that has failed for good needs more than the return of a server.
		lasting bool
	}
	overview, err := f.allHosts()
	tallies := map[string]tally{}
	for _, h := range overview.Hosts {
		if h.Health == fleet.HealthLost {
			continue
		}
		for _, p := range h.Processes {
			t := tallies[p.Process]
			t.hosts++
			if p.Ready {
				t.fetching++
			}
			if fault := faultOf(p); fault != "" {
				t.failing = append(t.failing, hostOf(h))
				if strings.Contains(fault, state.GraceReason) {
					t.inGrace = true
				}
				t.transport = p.Transport
				if p.Stuck > 0 || p.State == string(supervision.StateFailed) {
					t.lasting = true
					t.example = fault
				} else if !t.lasting {
					t.example = fault
				}
			}
			tallies[p.Process] = t
		}
	}
	down := map[string]bool{}
	for _, b := range f.brokers() {
		down[b.name] = b.isDown() || f.lacksStandby(b.name)
	}
	for _, name := range slices.Sorted(maps.Keys(tallies)) {
		t := tallies[name]
		if len(t.failing) == 0 {
			continue
		}
		where := fmt.Sprintf("%d of %s", len(t.failing), count(int64(t.hosts), "host", "hosts"))
		if len(t.failing) < t.hosts {
			where += ", namely " + hostNames(t.failing)
		}
		problem := Problem{
			Severity: criticalIf(t.fetching == 0), Subject: name, Processes: []string{name}, Incident: incidentOf(name, t.example),
			Remedy: "remove the cause, and restart the process if it has stopped", Page: page("hosts", "q", name), Command: command("hosts"),
		}
		problem.say(fmt.Sprintf("process %s is failing on %s", name, where), t.example)
		if t.inGrace && !t.lasting {
			problem.Severity = Warning
			problem.Message = fmt.Sprintf("process %s is waiting: %s", name, state.GraceReason)
			problem.brief = problem.Message
			problem.Remedy = "wait; jobs start again within 10 s"
		}
		if !t.lasting {
			problem.hidden = down[t.transport]
			problem.explainedBy = append(storeProblems(f.config, name), idOf("broker_full", t.transport))
		}
		problems = append(problems, problem)
	}
	return problems, err
}

func differingConfigs(_ context.Context, f *facts) (problems []Problem, _ error) {
	overview, err := f.allHosts()
	problems = unappliedChanges(overview)
	for _, warning := range overview.Warnings {
		if warning.Kind == fleet.WarningConfigDiffers && hasLasted(overview, warning) {
			problems = append(problems, Problem{
				Severity: Warning, Processes: hostedBy(overview.Hosts...), Message: warning.Message, key: "hosts",
				Remedy: "finish the deploy, or compare the config on those hosts", Page: page("hosts"), Command: command("config", "show"),
			})
		}
	}
	return problems, err
}

// hasLasted reports whether each side of a difference has a host that has had its config for deployTime.
func hasLasted(overview fleet.Overview, difference fleet.Warning) bool {
	var inMinority, inMajority bool
	for _, h := range overview.Hosts {
		if h.Health == fleet.HealthLost || seconds(h.ConfigSeconds) < deployTime {
			continue
		}
		if slices.Contains(difference.HostIDs, h.ID) {
			inMinority = true
		} else {
			inMajority = true
		}
	}
	return inMinority && inMajority
}

// hasOnlyFailingHosts reports whether live hosts have a process, but it has a fault and is not ready on each.
func (f *facts) hasOnlyFailingHosts(process string) bool {
	overview, _ := f.hosts()
	failing := false
	for _, h := range overview.Hosts {
		for _, p := range h.Processes {
			if p.Process != process || h.Health == fleet.HealthLost {
				continue
			}
			if p.Ready || faultOf(p) == "" {
				return false
			}
			failing = true
		}
	}
	return failing
}
