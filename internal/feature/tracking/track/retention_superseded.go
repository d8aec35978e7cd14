package track

import (
	"context"
	"strings"
	"time"

	"github.com/goconsumer/consumer/internal/shared/duplicate"
	"github.com/goconsumer/consumer/internal/shared/jobrecord"
	"github.com/goconsumer/consumer/tracking"
)

// supersededPass applies Options.MaxComplete to the discarded records of a process. It deletes only those of jobs that a
// later one has superseded, which are as ordinary as successes. An operator may still want to retry the others.
type supersededPass struct {
	// left is the number of records that it has yet to visit, after the sequence number in after.
	left, after int64
	beganAt     time.Time
	// kept counts the other records, which lengthen the pause before the next pass.
	kept int
	// isIncomplete means that the next pass is needed even if no job ends.
	isIncomplete bool
}

func (rt *Retention) expireSuperseded(ctx context.Context, process string, mayExceed func(tracking.State) bool, now, activeAt, deadline time.Time) {
	ctx, cancel := context.WithTimeout(ctx, storeTimeout)
	defer cancel()
	pass := rt.superseded[process]
	mayHaveSurplus := pass.isIncomplete || activeAt.After(pass.beganAt)
	hasPaused := now.Sub(pass.beganAt) >= surplusInterval+time.Duration(pass.kept)*skipPause
	if pass.left == 0 && mayHaveSurplus && hasPaused {
		pass = supersededPass{beganAt: now}
		if mayExceed(tracking.StateDiscarded) {
			surplus, err := rt.countSurplus(ctx, process, tracking.StateDiscarded)
			pass = supersededPass{beganAt: now, left: surplus, isIncomplete: err != nil}
		}
	}
	var err error
	for err == nil && pass.left > 0 && time.Now().Before(deadline) {
		err = rt.supersededStep(ctx, process, &pass, now)
	}
	rt.superseded[process] = pass
}

// supersededStep handles one batch. Like deleteBatch, it counts after it has listed.
func (rt *Retention) supersededStep(ctx context.Context, process string, pass *supersededPass, now time.Time) error {
	oldest, err := rt.store.scan(ctx, tracking.Query{Process: process, State: tracking.StateDiscarded, Ascending: true, Limit: int(min(pass.left, dueBatch))}, pass.after)
	if err != nil {
		return err
	}
	surplus, err := rt.countSurplus(ctx, process, tracking.StateDiscarded)
	if err != nil {
		return err
	}
	oldest = oldest[:min(int64(len(oldest)), surplus)]
	if len(oldest) == 0 {
		pass.left = 0
		return nil
	}
	err = rt.store.modifyListed(ctx, oldest, tracking.StateDiscarded, func(e *jobrecord.Edit) {
		switch {
		case !strings.HasPrefix(e.Error, duplicate.SupersededBy):
			pass.kept++
		case now.Sub(e.FinishedAt) < surplusRetention:
			pass.isIncomplete = true
		default:
			e.Due = now
			rt.rules.Expire(e, now, 0)
		}
	})
	if err == nil {
		pass.after = oldest[len(oldest)-1].Seq
		pass.left -= int64(len(oldest))
	}
	return err
}
