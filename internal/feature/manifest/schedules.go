package manifest

import (
	"context"
	"slices"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/config"
	scheduling "github.com/goconsumer/consumer/internal/feature/schedule"
	"github.com/goconsumer/consumer/internal/shared/address"
	"github.com/goconsumer/consumer/internal/shared/schedule"
)

// addSchedules stores the job of each schedule as the publish middleware leaves it, so that a program without that
// middleware can publish it. A job that is refused or too large is left out.
func (f *Feature) addSchedules(ctx context.Context, m *manifest) {
	m.ScheduledJobs = map[string][]byte{}
	for _, entry := range f.Config().Schedules {
		job, err := scheduling.Intercepted(ctx, f.Publishers, entry)
		if err == nil && len(job.Append(nil)) <= scheduling.MaxSize {
			m.ScheduledJobs[entry.Name] = job.Append(nil)
		}
		entry.Payload = nil
		entry.Meta = nil
		m.Schedules = append(m.Schedules, entry)
	}
}

// Schedules returns those that workers have in their code, for the queues that this program can reach. A payload is nil
// if its manifest lacks the job.
func (f *Feature) Schedules(ctx context.Context) (entries []schedule.Schedule, err error) {
	if !f.isShared() {
		return nil, nil
	}
	stored, err := f.newestFirst(ctx)
	newestAge := map[string]time.Duration{}
	for _, report := range stored {
		m := report.Value
		if _, isKnown := newestAge[m.Program]; !isKnown {
			newestAge[m.Program] = report.Age
		}
		// A program that runs on without these queues has also dropped their schedules.
		if report.Age-newestAge[m.Program] > 2*writeInterval {
			continue
		}
		for _, entry := range m.Schedules {
			isListed := slices.ContainsFunc(entries, func(e schedule.Schedule) bool { return e.Name == entry.Name && e.Process == entry.Process })
			if isListed || !f.reaches(m, entry.Process) {
				continue
			}
			if job, err := core.Decode(m.ScheduledJobs[entry.Name]); err == nil {
				entry = scheduling.WithJob(entry, job)
			}
			entries = append(entries, entry)
		}
	}
	return entries, err
}

// reaches reports whether a name means the same queue here as in a worker. All queues of a worker are on one broker.
func (f *Feature) reaches(m manifest, name string) bool {
	p, err := f.Destination(name)
	if err != nil || (p.Queue != name && p.Topic == nil) || len(m.Queues) == 0 {
		return false
	}
	return p.Transport == address.HiddenTransport || f.otherBroker(p) == m.Queues[0].OtherBroker
}

// otherBroker returns the value of queue.OtherBroker.
func (f *Feature) otherBroker(p *config.Process) string {
	if f.isOnStateServer(p.Transport) {
		return ""
	}
	return f.Connections.KindOf(p.Transport).Name
}

// isShared reports whether other programs can read what this one stores.
func (f *Feature) isShared() bool {
	store := f.StateConfig().State
	return store != nil && store.Transport != "" && !store.NoFleet && !f.Embedded()
}
