package rest

import (
	"context"
	"slices"
	"strings"

	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/feature/breaker"
	"github.com/goconsumer/consumer/internal/feature/fleet"
	"github.com/goconsumer/consumer/internal/ops/limits"
	"github.com/goconsumer/consumer/internal/ops/status"
	"github.com/goconsumer/consumer/internal/shared/access"
)

// narrowOutput removes the processes that a token lacks from a response. output is a pointer. What
// it points to may be shared with other requests, so slices are copied.
func (c *confiner) narrowOutput(ctx context.Context, output any) {
	grant := grantOf(ctx)
	if !grant.Limited() {
		return
	}
	switch out := output.(type) {
	case *[]Process:
		*out = covered(grant, *out, func(p Process) string { return p.Process })
	case *stats:
		out.Processes = covered(grant, out.Processes, func(s queueStats) string { return s.Process })
	case *status.Summary:
		*out = status.Narrow(*out, grant.Covers)
	case *limitList:
		out.Items = covered(grant, out.Items, func(u limits.Usage) string { return u.Process })
	case *breakerList:
		out.Items = covered(grant, out.Items, func(s breaker.Status) string { return s.Process })
		out.Processes = covered(grant, out.Processes, func(s breakerSetting) string { return s.Process })
	case *fleet.Overview:
		*out = narrowFleet(grant, *out)
	case *[]handler:
		for i := range *out {
			h := &(*out)[i]
			h.Processes = covered(grant, h.Processes, func(name string) string { return name })
		}
		*out = slices.DeleteFunc(*out, func(h handler) bool { return len(h.Processes) == 0 })
	case *[]transport:
		own := c.ownConfig(grant).Processes
		*out = slices.DeleteFunc(*out, func(t transport) bool {
			return !slices.ContainsFunc(own, func(p *config.Process) bool { return p.Transport == t.Name })
		})
	}
}

// covered returns the items whose process the token has, in a new slice that is not nil.
func covered[T any](grant access.Grant, items []T, processOf func(T) string) []T {
	return slices.DeleteFunc(append([]T{}, items...), func(item T) bool { return !grant.Covers(processOf(item)) })
}

// narrowFleet keeps the hosts that run a process of the token, with the figures of those processes.
func narrowFleet(grant access.Grant, all fleet.Overview) fleet.Overview {
	own := fleet.Overview{
		Scope: all.Scope, At: all.At, Hosts: []fleet.HostStatus{},
		Overrides: covered(grant, all.Overrides, func(o fleet.Override) string { return o.Process }),
		Warnings:  covered(grant, all.Warnings, func(w fleet.Warning) string { return w.Process }),
	}
	for _, h := range all.Hosts {
		h.Processes = covered(grant, h.Processes, func(p fleet.HostProcess) string { return p.Process })
		h.Longest = covered(grant, h.Longest, func(j fleet.HostJob) string { return j.Process })
		h.Slots = 0
		h.Busy = 0
		healthy := true
		for _, p := range h.Processes {
			h.Slots += p.Slots
			h.Busy += p.Busy
			healthy = healthy && p.Ready && p.Stuck == 0
		}
		if h.Health == fleet.HealthDegraded && healthy {
			h.Health = fleet.HealthOK
		}
		if len(h.Processes) > 0 {
			own.Hosts = append(own.Hosts, h)
		}
	}
	return own
}

// narrowError replaces the hint that lists the configured processes.
func narrowError(ctx context.Context, err error) error {
	grant := grantOf(ctx)
	if !grant.Limited() {
		return err
	}
	cause, _, lists := strings.Cut(err.Error(), "the processes are ") // see host.KnownProcesses
	if !lists {
		return err
	}
	return problem(statusOf(err), "%s%s", cause, describeLimit(grant))
}
