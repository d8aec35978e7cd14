package keyqueue

import (
	"cmp"
	"slices"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/smallsort"
)

// Listed is the length of each list in core.KeyStats.
const Listed = 10

// Examined is how many blocked keys a driver reads to find those that matter most.
const Examined = 1000

// ListBlocked returns the keys for core.KeyStats.Blocked. Those that hold up a job or need an operator come first.
func ListBlocked(keys []core.BlockedKey) []core.BlockedKey {
	rank := func(k core.BlockedKey) int {
		switch {
		case k.Held && k.Behind > 0:
			return 0
		case k.Held:
			return 1
		case k.Behind > 0:
			return 2
		}
		return 3
	}
	sorted := append([]core.BlockedKey{}, keys...)
	smallsort.Stable(sorted, func(a, b core.BlockedKey) int {
		return cmp.Or(cmp.Compare(rank(a), rank(b)), cmp.Compare(b.Seconds, a.Seconds), cmp.Compare(a.Key, b.Key))
	})
	return sorted[:min(len(sorted), Listed)]
}

// Summarize returns the statistics of some backlogs. A key may have one for each priority.
func Summarize(backlogs []core.KeyBacklog) *core.KeyStats {
	merged := []core.KeyBacklog{}
	positions := map[string]int{}
	for _, b := range backlogs {
		i, seen := positions[b.Key]
		if !seen {
			i = len(merged)
			positions[b.Key] = i
			merged = append(merged, core.KeyBacklog{Key: b.Key})
		}
		merged[i].Jobs += b.Jobs
		merged[i].OldestSeconds = max(merged[i].OldestSeconds, b.OldestSeconds)
	}
	return &core.KeyStats{
		Largest: first(merged, func(a, b core.KeyBacklog) int { return cmp.Compare(b.Jobs, a.Jobs) }),
		Oldest:  first(merged, func(a, b core.KeyBacklog) int { return cmp.Compare(b.OldestSeconds, a.OldestSeconds) }),
		Blocked: []core.BlockedKey{},
	}
}

func first(backlogs []core.KeyBacklog, order func(a, b core.KeyBacklog) int) []core.KeyBacklog {
	smallsort.Stable(backlogs, func(a, b core.KeyBacklog) int { return cmp.Or(order(a, b), cmp.Compare(a.Key, b.Key)) })
	return slices.Clone(backlogs[:min(len(backlogs), Listed)])
}
