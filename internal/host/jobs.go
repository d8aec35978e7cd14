package host

import (
	"context"

	"github.com/goconsumer/consumer/core"
)

// CountHooks let a feature correct the counts of a broker. Every field is optional.
type CountHooks struct {
	// Recount removes the jobs that the feature has cancelled from the broker's counts of a process.
	Recount func(ctx context.Context, process string, stats *core.QueueStats)
	// Reconcile follows every Recount, and corrects the counts by the records of jobs. It returns how many of the delayed
	// jobs wait for a retry, or nil if that is unknown.
	Reconcile func(ctx context.Context, process string, stats *core.QueueStats) (retrying *int64)
	// Waiting adds the jobs that a limit or breaker holds back to the counts, after any Recount.
	Waiting func(ctx context.Context, process string, stats *core.QueueStats, counts DelayedCounts)
}

// DelayedCounts tells what is known about the jobs that a broker reports as delayed.
type DelayedCounts struct {
	Recounted int64 // no longer counted as delayed, because they are cancelled or due
	Promoted  int64 // the part of Recounted that now counts as ready
	Retrying  int64
}

// Stall is stored work that no live host can continue.
type Stall struct {
	Process string // "" if no host is running at all
	Message string // one sentence that names the process
}

// Fix tells an operator how to continue the work.
func (s Stall) Fix() string {
	if s.Process == "" {
		return "start a host"
	}
	return "start a host with that process, or after a rename run: consumer reassign --from=" + s.Process + " --to=NEW_NAME"
}

// Stalls asks all features for their stalled work.
func (f *Features) Stalls(ctx context.Context) (all []Stall) {
	for _, a := range f.list {
		if a.Stalls != nil {
			all = append(all, a.Stalls(ctx)...)
		}
	}
	return all
}
