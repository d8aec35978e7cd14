package status

import (
	"cmp"
	"net/url"
	"slices"
	"strings"

	"github.com/goconsumer/consumer/internal/base/writeerr"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/host"
)

// idOf returns the Problem.ID of a kind and a key.
func idOf(kind, key string) string { return strings.TrimSuffix(kind+":"+key, ":") }

// separate returns the problems that no other one explains, and the ids of the rest.
func separate(all []Problem) (listed []Problem, hidden []string) {
	joinOutages(all)
	found := map[string]bool{}
	for _, p := range all {
		found[p.ID] = true
	}
	listed = []Problem{}
	for _, p := range all {
		if p.hidden || slices.ContainsFunc(p.explainedBy, func(id string) bool { return found[id] }) {
			hidden = append(hidden, p.ID)
		} else {
			listed = append(listed, p)
		}
	}
	return listed, hidden
}

// outage is the failure of a server, as one of its users sees it.
type outage struct {
	user   string // For example "the state store".
	server string // It is empty if the address is unknown.
	cause  writeerr.Cause
	broker bool
}

// joinOutages leaves one problem for a server that several stores and brokers share. A broker's
// problem stands for those of the stores. Two causes on one server stay two problems of one incident.
func joinOutages(all []Problem) {
	var outages []*Problem
	for i := range all {
		if all[i].outage.server != "" {
			all[i].Incident = "server:" + digest(all[i].outage.server)
			outages = append(outages, &all[i])
		}
	}
	rank := func(p *Problem) int {
		switch {
		case p.Kind == "broker_full": // Every host that sees a refusal has this one, so they agree on the id.
			return 0
		case p.outage.broker:
			return 1
		}
		return 2
	}
	slices.SortStableFunc(outages, func(a, b *Problem) int { return cmp.Compare(rank(a), rank(b)) })
	for i, first := range outages {
		var others []string
		for _, other := range outages[i+1:] {
			if other.hidden || other.outage.server != first.outage.server || rootCause(other.outage.cause) != rootCause(first.outage.cause) {
				continue
			}
			other.hidden = true
			first.Since = Earlier(first.Since, other.Since)
			if other.outage.user == first.outage.user {
				continue
			}
			others = append(others, other.outage.user)
			if other.Processes == nil || first.Processes == nil {
				first.Processes = nil
			} else {
				first.Processes = slices.Concat(first.Processes, other.Processes)
			}
		}
		if len(others) > 0 {
			first.add("; that server also holds " + strings.Join(others, " and "))
		}
	}
}

// rootCause returns one value for the causes that the users of a server may report for the same outage.
func rootCause(cause writeerr.Cause) writeerr.Cause {
	switch {
	case cause.RefusesWrites():
		return writeerr.Full
	case cause == writeerr.Unknown, cause == writeerr.NoStandby:
		return writeerr.Unreachable
	}
	return cause
}

// serverOf returns the address of a transport, or its name if it has none. It is "" for no transport.
func serverOf(cfg *config.Config, transport string) string {
	endpoint, _ := host.FindEndpoint(cfg, transport)
	return cmp.Or(addressOf(endpoint.URL), transport)
}

// addressOf returns the server of a URL, or "" if it names none.
func addressOf(rawURL string) string {
	parsed, err := url.Parse(rawURL)
	if err != nil {
		return ""
	}
	return parsed.Host
}

// Hidden returns the ids of the problems that are left out because others explain them.
func Hidden(s Summary) []string { return s.hidden }

// MayHaveMissed reports whether an outage has kept the check from looking for a kind of problem. It is
// false for what a config can never check, such as the hosts without a state store.
func MayHaveMissed(s Summary, kind string) bool {
	isDown := slices.ContainsFunc(s.Problems, func(p Problem) bool {
		return p.Kind == "store_down" || p.Kind == "broker_down" || p.outage.cause.RefusesWrites()
	})
	isUnchecked := slices.ContainsFunc(s.Unchecked, func(u Unchecked) bool { return slices.Contains(u.Kinds, kind) })
	return isUnchecked && (isDown || s.timedOut)
}

// HasTimedOut reports whether the check has used up its time.
func HasTimedOut(s Summary) bool { return s.timedOut }
