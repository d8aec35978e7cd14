package status

import (
	"fmt"
	"slices"
	"strings"

	"github.com/goconsumer/consumer/internal/feature/fleet"
)

// unapplied lists the ways in which a host can fall behind its config.
var unapplied = []struct {
	key string
	// event continues "2 hosts have".
	event, remedy string
	// detail is "" for a host without this problem.
	detail func(fleet.HostStatus) string
}{
	{
		key: "reload", event: "refused a reload and kept the old config and workers", remedy: "fix the error, then send SIGHUP again",
		detail: func(h fleet.HostStatus) string { return h.ReloadError },
	},
	{
		key: "restart", event: "kept the old settings of a store, which a reload cannot change", remedy: "restart those hosts",
		detail: func(h fleet.HostStatus) string { return strings.Join(h.RestartNeeded, " and ") },
	},
	{
		key: "credentials", event: "failed to read the current credentials", remedy: "fix their source before the last good ones expire",
		detail: func(h fleet.HostStatus) string { return h.CredentialsError },
	},
}

// unappliedChanges returns one problem of each kind for all live hosts that have it.
func unappliedChanges(overview fleet.Overview) (problems []Problem) {
	for _, kind := range unapplied {
		outdated := slices.DeleteFunc(slices.Clone(overview.Hosts), func(h fleet.HostStatus) bool {
			return kind.detail(h) == "" || h.Health == fleet.HealthLost
		})
		if len(outdated) == 0 {
			continue
		}
		first := outdated[0]
		brief := count(int64(len(outdated)), "host has", "hosts have") + " " + kind.event
		problems = append(problems, Problem{
			Severity: Warning, Processes: hostedBy(outdated...), key: kind.key,
			Message: fmt.Sprintf("%s; on %s: %s", brief, first.Name, shorten(kind.detail(first))), brief: brief,
			Remedy: kind.remedy, Page: page("hosts", "q", first.Name), Command: command("doctor"),
		})
	}
	return problems
}
