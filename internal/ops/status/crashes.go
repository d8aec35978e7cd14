package status

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/goconsumer/consumer/internal/feature/fleet"
	"github.com/goconsumer/consumer/internal/state"
)

const (
	// minCrashes lets the odd crash pass, because its jobs run again.
	minCrashes = 3
	// loopPeriod is the time within which minCrashes of one machine make a crash loop.
	loopPeriod = 2 * time.Minute
)

// repeatedCrashes returns one problem for all hosts that were restarted after a crash, or none.
func repeatedCrashes(ctx context.Context, f *facts) ([]Problem, error) {
	crashes, err := f.deps.Fleet.ReadCrashes(ctx)
	crashes = slices.DeleteFunc(crashes, func(c state.Report[fleet.Crash]) bool {
		return !slices.ContainsFunc(c.Value.Processes, f.isOwn)
	})
	if len(crashes) < minCrashes {
		return nil, err
	}
	var names, processes []string
	recent := map[string]int{}
	isLoop := false
	recentCrashes := int64(0)
	for _, crash := range crashes {
		names = append(names, crash.Value.Name)
		processes = append(processes, crash.Value.Processes...)
		if crash.Age < loopPeriod {
			recent[crash.Value.Name]++
			recentCrashes++
		}
		isLoop = isLoop || recent[crash.Value.Name] >= minCrashes
	}
	names = distinct(names)
	return []Problem{{
		Severity: criticalIf(isLoop), Subject: names[0], Processes: distinct(processes), Incident: incidentOfHosts,
		Message: fmt.Sprintf("hosts were restarted after a crash %d times within %s, on %s",
			len(crashes), span(fleet.CrashWindow), strings.Join(names[:min(len(names), maxNamed)], ", ")),
		Remedy: "look for the cause in their logs and in those of their supervisor, such as a lack of memory or a failing liveness probe",
		Page:   page("hosts"), Command: command("hosts"),
		key: "restarts", hasLasted: true, sizes: map[string]int64{"crashes": recentCrashes},
	}}, nil
}
