package inserts

import (
	"context"
	"time"

	"github.com/goconsumer/consumer/internal/brokerops"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/feature/tracking/track"
)

// findTimeout bounds the search among very many jobs whose ids are derived.
const findTimeout = 3 * time.Second

// ReviewJobs does now what a host would do later for the inserted jobs with some ids, of one process or of all.
// So they have their records even if no host runs. It reports whether there was such a job. An error leaves
// the job to the hosts.
func (f *Feature) ReviewJobs(ctx context.Context, tracker *track.Tracker, only string, ids ...string) (found bool) {
	ctx, cancel := context.WithTimeout(ctx, findTimeout)
	defer cancel()
	for _, id := range ids {
		f.ApplyCancellations(ctx, id)
	}
	for _, process := range f.KnownProcesses() {
		isOtherProcess := only != "" && only != process.Name
		if isOtherProcess || f.Connections.InserterOf(process) == nil {
			continue
		}
		for _, id := range ids {
			for _, held := range []bool{true, false} {
				selection := brokerops.Selection{Binding: f.Binding(process), Held: held, JobID: id}
				if id != "" && f.reviewUntilFound(ctx, tracker, process, selection) {
					found = true
				}
			}
		}
	}
	return found
}

// ApplyCancellations is CarryOut for the cancellations of a job id.
func (f *Feature) ApplyCancellations(ctx context.Context, id string) {
	if id != "" {
		f.CarryOut(ctx, brokerops.CancelRequest, id)
	}
}

// FirstOf returns the id of the job in whose favour a review has dropped an inserted one. It returns "" for any other
// id, and while the state store fails.
func (f *Feature) FirstOf(ctx context.Context, id string) string {
	if len(f.oneOfEachTransport()) == 0 {
		return ""
	}
	ctx, cancel := context.WithTimeout(ctx, findTimeout)
	defer cancel()
	first, _ := f.Unique.FirstOf(ctx, id)
	return first
}

// reviewAllTimeout ends ReviewAll while applications insert faster than it reviews.
const reviewAllTimeout = time.Minute

// ReviewAll is ReviewJobs for every inserted job, so that a filter finds them.
func (f *Feature) ReviewAll(ctx context.Context, tracker *track.Tracker, only string) {
	ctx, cancel := context.WithTimeout(ctx, reviewAllTimeout)
	defer cancel()
	f.CarryOut(ctx, brokerops.CancelRequest, "")
	for _, process := range f.KnownProcesses() {
		isOtherProcess := only != "" && only != process.Name
		if isOtherProcess || f.Connections.InserterOf(process) == nil {
			continue
		}
		for _, held := range []bool{true, false} {
			f.reviewUntilFound(ctx, tracker, process, brokerops.Selection{Binding: f.Binding(process), Held: held, Now: true})
		}
	}
}

func (f *Feature) reviewUntilFound(ctx context.Context, tracker *track.Tracker, process *config.Process, selection brokerops.Selection) (found bool) {
	for hasMore := true; hasMore && !found; {
		hasMore = false
		err := f.Connections.InserterOf(process).Review(ctx, selection, func(batch brokerops.Review) error {
			r := &review{feature: f, tracker: tracker, process: process, batch: batch, held: selection.Held}
			err := r.run(ctx)
			found = r.ids[selection.JobID]
			hasMore = true
			return err
		})
		if err != nil {
			break
		}
	}
	return found
}
