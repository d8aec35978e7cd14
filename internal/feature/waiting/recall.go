package waiting

import (
	"cmp"
	"context"
	"slices"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/brokerops"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/engineapi/snapshot"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/transport"
)

// Recall makes some postponed jobs ready now, if the broker can do that. Delayed jobs and retries keep their times.
// choose also returns the key under which a job is counted.
func (f *Feature) Recall(ctx context.Context, p *config.Process, choose func(*core.Job) (key string, isChosen bool)) error {
	driver, err := f.Connections.CurrentDriver(p.Transport)
	hastener, canHasten := driver.(brokerops.Hastener)
	if err != nil || !canHasten || !tellsPostponedJobs(p) {
		return err
	}
	held, err := f.Read(ctx, p.Name)
	if err != nil || postponedJobs(held) == 0 {
		return err
	}
	recalled := &removal{feature: f, tally: tally{}}
	defer recalled.writeReport(ctx, &host.Change{Process: p.Name})
	parser := p.Parser()
	return hastener.Hasten(ctx, f.Binding(p), func(stored transport.StoredJob) bool {
		job, err := parser.Parse(ctx, stored.Delivery())
		if err != nil || !hasReliableDueTime(job) {
			return false
		}
		key, isChosen := choose(job)
		due, isPostponed := postponedSince(&host.ChangedJob{Old: job, Due: stored.Due})
		if isChosen && isPostponed {
			recalled.tally.add(snapshot.Waiter{Label: key, Due: due}, stored.Due)
		}
		return isChosen && isPostponed
	})
}

// subtractRecalled takes the jobs that removals name by their key out of the reports, whose engines still count them.
// Other keys then keep their figures.
func subtractRecalled(reports []report, removals *core.Waiting) {
	for _, reason := range removals.Reasons {
		for _, recalled := range reason.Keys {
			cohorts := cohortsOf(reports, recalled.Key)
			left := recalled.Postponed
			// The jobs that were postponed again under the higher limit return first.
			slices.SortFunc(cohorts, func(a, b *cohort) int { return cmp.Compare(b.To, a.To) })
			for _, c := range cohorts {
				taken := min(c.Jobs, left)
				c.Jobs -= taken
				left -= taken
			}
		}
	}
}

func cohortsOf(reports []report, key string) (cohorts []*cohort) {
	for _, r := range reports {
		for _, g := range r.Groups {
			if g.Key != key {
				continue
			}
			for i := range g.Postponed {
				cohorts = append(cohorts, &g.Postponed[i])
			}
		}
	}
	return cohorts
}
