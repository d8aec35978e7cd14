package unique

import (
	"context"
	"slices"
	"time"

	"github.com/goconsumer/consumer/internal/feature/reconcile"
	"github.com/goconsumer/consumer/internal/state"
)

const (
	// watchedFor bounds how long after its due time a key is watched, if no verdict comes.
	watchedFor = 7 * 24 * time.Hour
	freeBatch  = 250
)

// openQuiet is for surveys, whose errors must not delay a job. Its result is nil without a state store.
func (f *Feature) openQuiet() (*state.Store, store) {
	shared, err := f.Stores.State()
	if err != nil {
		return nil, nil
	}
	return shared, storeOn(shared.Quiet())
}

func (f *Feature) processes(ctx context.Context) (names []string) {
	_, st := f.openQuiet()
	if st != nil {
		names, _ = st.processes(ctx)
	}
	// No survey comes for a process that this config lacks, so the expiry must not depend on one.
	if time.Since(f.expiredAt) > time.Minute {
		f.expiredAt = time.Now()
		for _, name := range names {
			expire(ctx, st, name)
		}
	}
	return names
}

// expire stops watching old keys, which end by themselves.
func expire(ctx context.Context, st store, process string) {
	for {
		claims, err := st.overdue(ctx, process, watchedFor, freeBatch)
		if err != nil || len(claims) == 0 {
			return
		}
		err = st.apply(ctx, process, removals(process, claims, false))
		if err != nil {
			return
		}
	}
}

func (f *Feature) overdue(ctx context.Context, process string, before time.Time, limit int) (jobs []reconcile.Job) {
	_, st := f.openQuiet()
	claims, _ := st.overdue(ctx, process, time.Since(before), limit)
	for _, claim := range claims {
		jobs = append(jobs, reconcile.Job{ID: claim.JobID, Due: before, Value: claim})
	}
	return jobs
}

// free frees the keys of the jobs that are gone.
func (f *Feature) free(ctx context.Context, survey *reconcile.Survey, jobs []reconcile.Job) {
	shared, st := f.openQuiet()
	var freed []state.Claim
	for claims := range slices.Chunk(goneClaims(ctx, st, survey, jobs), freeBatch) {
		done, err := shared.FreeDone(ctx, claims...)
		if err != nil {
			break
		}
		freed = append(freed, done...)
		_ = st.apply(ctx, survey.Process, removals(survey.Process, claims, true))
	}
	if len(freed) > 0 {
		f.Logger().Warn("unique.freed", "process", survey.Process, "keys", len(freed), "jobId", freed[0].JobID, "detail", "no worker or queue has their jobs")
	}
}

// goneClaims reads the list again, because a job may have got a new due time or process during the survey.
func goneClaims(ctx context.Context, st store, survey *reconcile.Survey, jobs []reconcile.Job) []state.Claim {
	isGone := map[state.Claim]bool{}
	for _, job := range jobs {
		if survey.Verdict(job) == reconcile.Gone {
			isGone[job.Value.(state.Claim)] = true
		}
	}
	if len(isGone) == 0 {
		return nil
	}
	listed, _ := st.overdue(ctx, survey.Process, time.Since(jobs[0].Due), survey.Limit)
	return slices.DeleteFunc(listed, func(claim state.Claim) bool { return !isGone[claim] })
}
