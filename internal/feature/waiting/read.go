package waiting

import (
	"cmp"
	"context"
	"math"
	"slices"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/smallsort"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/state"
	"github.com/goconsumer/consumer/tracking"
)

// Read returns the waiting jobs of a process. Jobs that were deleted at the broker count until their
// return time; Queues.Stats leaves them out.
func (f *Feature) Read(ctx context.Context, process string) (*core.Waiting, error) {
	reports, err := f.readReports(ctx, topicOf(process))
	if err != nil {
		return nil, err
	}
	return merge(reports, 1), nil
}

func (f *Feature) readReports(ctx context.Context, topic state.Topic) ([]report, error) {
	store, _, err := f.Stores.FleetStore()
	if err != nil {
		return nil, err
	}
	return readFrom(ctx, store, topic)
}

func readFrom(ctx context.Context, store *state.Store, topic state.Topic) ([]report, error) {
	stored, err := state.ReadReports[report](ctx, store, topic)
	var all []report
	for _, r := range stored {
		r.Value.age = r.Age
		all = append(all, r.Value)
	}
	return all, err
}

// recount implements CountHooks.Waiting. After a store error, stats.Waiting stays unknown.
func (f *Feature) recount(ctx context.Context, name string, stats *core.QueueStats, counts host.DelayedCounts) {
	process, err := f.Process(name)
	unknownSettings := f.Config().Path == "" && f.Role() == host.RoleClient
	if err != nil || (!process.HoldsJobs() && !unknownSettings) {
		return
	}
	if shared, _, err := f.Stores.FleetStore(); err != nil || !shared.Up(ctx) {
		return
	}
	reports, err := f.readReports(ctx, topicOf(name))
	if err != nil || (len(reports) == 0 && !process.HoldsJobs()) {
		return
	}
	atMost := postponedJobs(merge(reports, 1))
	if atMost > 0 {
		removals, _ := f.readReports(ctx, removalsOf(name))
		removed := merge(removals, 1)
		atMost -= postponedJobs(removed)
		subtractRecalled(reports, removed)
		atMost = min(max(atMost, 0), f.allowedByRecords(ctx, name, stats, counts))
	}
	addTo(stats, reports, atMost, counts)
	if process.FairBy != "" && stats.Keys != nil {
		addPassedOver(stats.Waiting, stats.Keys.Largest)
	}
}

// addPassedOver adds the jobs that stay at the broker because workers pass over their key.
func addPassedOver(w *core.Waiting, backlogs []core.KeyBacklog) {
	for _, backlog := range backlogs {
		for i := range w.Reasons {
			reason := &w.Reasons[i]
			k := slices.IndexFunc(reason.Keys, func(k core.WaitingKey) bool { return k.Key == backlog.Key })
			if k < 0 {
				continue
			}
			reason.Keys[k].Jobs += backlog.Jobs
			reason.Keys[k].Postponed += backlog.Jobs
			reason.Jobs += backlog.Jobs
			reason.Postponed += backlog.Jobs
			w.Jobs += backlog.Jobs
			reason.Keys[k].OldestSeconds = max(reason.Keys[k].OldestSeconds, backlog.OldestSeconds)
			reason.OldestSeconds = max(reason.OldestSeconds, backlog.OldestSeconds)
			w.OldestSeconds = max(w.OldestSeconds, backlog.OldestSeconds)
			smallsort.Stable(reason.Keys, func(a, b core.WaitingKey) int { return cmp.Compare(b.Jobs, a.Jobs) })
			break
		}
	}
	smallsort.Stable(w.Reasons, func(a, b core.WaitingReason) int { return cmp.Compare(b.Jobs, a.Jobs) })
}

// allowedByRecords returns how many postponed jobs the tracking records leave room for. Such a job is
// recorded as due, and the broker holds it as delayed.
func (f *Feature) allowedByRecords(ctx context.Context, process string, stats *core.QueueStats, counts host.DelayedCounts) int64 {
	if f.Tracker == nil || !f.Tracker.Healthy() {
		return math.MaxInt64
	}
	recorded, err := f.Tracker.Queries.Counts(ctx, process, "")
	if err != nil {
		return math.MaxInt64
	}
	if stats.Delayed == nil || stats.Ready == nil {
		return recorded[tracking.StateInactive]
	}
	unexplained := *stats.Delayed - recorded[tracking.StateDelayed] - recorded[tracking.StateFailed]
	return counts.Promoted + max(unexplained, 0)
}

// addTo sets stats.Waiting, and counts the postponed jobs, up to atMost, as ready instead of delayed.
func addTo(stats *core.QueueStats, reports []report, atMost int64, counts host.DelayedCounts) {
	reported := postponedJobs(merge(reports, 1))
	postponed := min(reported, atMost)
	moved := postponed
	if stats.Delayed != nil {
		postponed = min(postponed, counts.Recounted+*stats.Delayed-counts.Retrying) // the others were deleted
		moved = max(postponed-counts.Recounted, 0)
		stats.Delayed = new(*stats.Delayed - moved)
	}
	if stats.Ready != nil {
		stats.Ready = new(*stats.Ready + moved)
		postponed = min(postponed, *stats.Ready) // the others were cancelled
	}
	stats.Waiting = merge(reports, float64(max(postponed, 0))/float64(max(reported, 1)))
	if stats.Waiting.Jobs > 0 {
		stats.OldestSeconds = new(max(*cmp.Or(stats.OldestSeconds, new(0.0)), stats.Waiting.OldestSeconds))
	}
}

func postponedJobs(w *core.Waiting) (n int64) {
	for _, r := range w.Reasons {
		n += r.Postponed
	}
	return n
}

// sum adds up cohorts, of which only a share may be left.
type sum struct {
	inWorker, postponed, oldestSeconds float64
}

func (s *sum) add(g group, age time.Duration, share float64) {
	count := func(total *float64, c cohort, left float64) {
		if c.Jobs > 0 && left > 0 {
			*total += float64(c.Jobs) * left
			s.oldestSeconds = max(s.oldestSeconds, float64(c.Waited+age.Milliseconds())/1000)
		}
	}
	// A fresh report stands as it is: the jobs that have returned since then make up for those that
	// were postponed since then.
	if age <= freshFor {
		count(&s.inWorker, g.InWorker, 1)
	}
	for _, c := range g.Postponed {
		left := 1.0
		if age > freshFor {
			left = min(float64(c.To-age.Milliseconds())/float64(c.To-c.From), 1)
		}
		count(&s.postponed, c, left*share)
	}
}

func (s *sum) counts() (all, postponed int64) {
	postponed = int64(math.Round(s.postponed))
	return int64(s.inWorker) + postponed, postponed
}

// merge adds up reports. share is the part of their postponed jobs that the broker still has.
func merge(reports []report, share float64) *core.Waiting {
	reasons, keys := map[string]*sum{}, map[groupID]*sum{}
	for _, r := range reports {
		for _, g := range r.Groups {
			id := groupID{g.Reason, g.Key}
			reasons[g.Reason] = cmp.Or(reasons[g.Reason], &sum{})
			reasons[g.Reason].add(g, r.age, share)
			keys[id] = cmp.Or(keys[id], &sum{})
			keys[id].add(g, r.age, share)
		}
	}
	w := &core.Waiting{Reasons: []core.WaitingReason{}}
	for reason, s := range reasons {
		all, postponed := s.counts()
		if all == 0 {
			continue
		}
		w.Jobs += all
		w.OldestSeconds = max(w.OldestSeconds, s.oldestSeconds)
		w.Reasons = append(w.Reasons, core.WaitingReason{
			Reason: reason, Jobs: all, OldestSeconds: s.oldestSeconds, Postponed: postponed, Keys: busiest(keys, reason),
		})
	}
	smallsort.Stable(w.Reasons, func(a, b core.WaitingReason) int {
		return cmp.Or(cmp.Compare(b.Jobs, a.Jobs), cmp.Compare(a.Reason, b.Reason))
	})
	return w
}

func busiest(sums map[groupID]*sum, reason string) []core.WaitingKey {
	keys := []core.WaitingKey{}
	for id, s := range sums {
		all, postponed := s.counts()
		if id.reason == reason && id.key != "" && all > 0 {
			keys = append(keys, core.WaitingKey{Key: id.key, Jobs: all, OldestSeconds: s.oldestSeconds, Postponed: postponed})
		}
	}
	smallsort.Stable(keys, func(a, b core.WaitingKey) int {
		return cmp.Or(cmp.Compare(b.Jobs, a.Jobs), cmp.Compare(a.Key, b.Key))
	})
	return keys[:min(len(keys), listedKeys)]
}
