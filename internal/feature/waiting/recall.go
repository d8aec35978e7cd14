package waiting

import (
	"context"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/brokerops"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/engineapi/snapshot"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/transport"
)

// Recall makes the postponed jobs that match ready now, if the broker can do that. Delayed jobs and retries keep their times.
func (f *Feature) Recall(ctx context.Context, p *config.Process, matches func(*core.Job) bool) error {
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
		if err != nil || !matches(job) || !hasReliableDueTime(job) {
			return false
		}
		due, isPostponed := postponedSince(&host.ChangedJob{Old: job, Due: stored.Due})
		if isPostponed {
			recalled.tally.add(snapshot.Waiter{Due: due}, stored.Due)
		}
		return isPostponed
	})
}
