package status

import (
	"context"
	"slices"
	"time"

	"github.com/goconsumer/consumer/internal/feature/history"
)

// backlogHistory is what the history says about the jobs that are due now.
type backlogHistory struct {
	// stalled is the time for which jobs have been due while none has finished.
	stalled time.Duration
	// lastWait is the wait of the jobs that have finished before that.
	lastWait time.Duration
	known    bool
}

// estimateAge stands in for the age of the oldest job where a broker does not report it. It is the
// wait of the jobs that have finished last, or the time for which jobs have been due since, if that is longer.
func estimateAge(ctx context.Context, f *facts, q queue) (age time.Duration, known bool) {
	if orZero(q.Ready) == 0 { // The jobs are in workers, which may have received them just now.
		return q.stalledFor(ctx), true
	}
	if q.WaitSeconds != nil {
		return seconds(*q.WaitSeconds), true
	}
	found := q.readBacklogHistory(ctx)
	return max(found.stalled, found.lastWait), found.known
}

// stalledFor is backlogHistory.stalled, or 0 if that is unknown.
func (q queue) stalledFor(ctx context.Context) time.Duration {
	if q.due() == 0 || orZero(q.Rate)+orZero(q.FailureRate) > 0 {
		return 0
	}
	return q.readBacklogHistory(ctx).stalled
}

func (q queue) readBacklogHistory(ctx context.Context) (sum backlogHistory) {
	if q.facts.stateStore().down != nil {
		return sum
	}
	for _, period := range []string{"5m", "1h", "1d"} {
		timeline, err := q.facts.deps.History.Read(ctx, history.Query{Range: period, Process: q.Process})
		if err != nil {
			break
		}
		part, isComplete := readBackwards(timeline, q.runsNoHandler())
		sum.stalled = max(sum.stalled, part.stalled) // A longer period has coarser steps.
		sum.lastWait = part.lastWait
		sum.known = sum.known || part.known
		if isComplete {
			break
		}
	}
	return sum
}

// readBackwards reports isComplete unless the backlog may be older than the timeline. The jobs in workers count as
// due if countsInFlight is set.
func readBackwards(timeline history.Timeline, countsInFlight bool) (found backlogHistory, isComplete bool) {
	step := time.Duration(timeline.StepSeconds) * time.Second
	for _, point := range slices.Backward(timeline.Points) {
		due := orZero(point.Ready)
		if countsInFlight {
			due += orZero(point.Running)
		}
		switch {
		case point.WaitSeconds != nil:
			found.lastWait = seconds(*point.WaitSeconds)
			found.known = true
			return found, true
		case point.Rate > 0: // Jobs without a time of creation have finished, so only a long stall tells anything.
			found.known = found.stalled > time.Minute
			return found, true
		case point.Ready == nil:
			continue
		case due == 0:
			found.known = true
			return found, true
		}
		found.stalled = max(timeline.To.Sub(point.At)-step, 0)
		found.known = true
	}
	return found, false
}
