package combination

import (
	"context"
	"math/rand/v2"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/goconsumer/consumer/internal/base/wait"
	"github.com/goconsumer/consumer/internal/feature/outcome"
	"github.com/goconsumer/consumer/internal/ops/status"
)

const (
	backlogWarning = 20 * time.Second
	// noticeTime allows for the samples of the history, and for the checks before a post.
	noticeTime = time.Minute
	stallTime  = backlogWarning + noticeTime + 30*time.Second
)

// chat is a webhook that takes every post.
type chat struct {
	mu       sync.Mutex
	postedAt []time.Time
}

func (c *chat) RoundTrip(request *http.Request) (*http.Response, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.postedAt = append(c.postedAt, time.Now())
	return &http.Response{StatusCode: http.StatusOK, Body: http.NoBody}, request.Body.Close()
}

func (c *chat) hasPostBetween(from, to time.Time) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.ContainsFunc(c.postedAt, func(at time.Time) bool { return at.After(from) && at.Before(to) })
}

// addStall starts a scenario with jobs that cannot get on, before any other problem could make the status pass.
func (s *scenario) addStall(r *rand.Rand) {
	stall := pick(r, step{action: actFreeze}, step{action: actFreeze}, step{action: actOutage, server: broker})
	stall.duration = stallTime
	first := slices.IndexFunc(s.steps, func(next step) bool { return next.job != nil })
	publish := s.steps[first]
	publish.action = actPublish
	publish.after = 0
	publish.job.ensureRuns(0, "SUCCESS")
	publish.job.delay = time.Second
	s.steps = slices.Delete(s.steps, first, first+1)
	s.steps[0].after = stallTime + 10*time.Second
	s.steps = slices.Insert(s.steps, 0, publish, stall)
}

// watchStatus samples the status until finish is called. That waits for the failures to age out, and takes a last sample.
func (c *client) watchStatus(ctx context.Context) (finish func()) {
	monitor := c.env.openClient(unwrapped)
	watching, stop := context.WithCancel(ctx)
	var watcher sync.WaitGroup
	watcher.Go(func() {
		for wait.Sleep(watching, 10*time.Second) {
			c.statuses = append(c.statuses, status.Check(ctx, monitor.ForStatus(), nil))
		}
	})
	return func() {
		defer monitor.Close()
		stop()
		watcher.Wait()
		time.Sleep(outcome.DeathWindow + time.Minute)
		c.statuses = append(c.statuses, status.Check(ctx, monitor.ForStatus(), nil))
	}
}

func (m model) stallsAreReported() {
	for _, summary := range m.statuses {
		since := summary.At.Add(-backlogWarning - noticeTime)
		for _, p := range m.publishes {
			if !m.isStalled(p, since, summary.At) {
				continue
			}
			m.expect(p, len(summary.Problems) > 0, "%s has waited since %s, but the status has no problem at %s", p, m.clock(since), m.clock(summary.At))
			m.expect(p, m.chat.hasPostBetween(p.cause.begin, summary.At), "%s has waited since %s, but nobody is told at %s", p, m.clock(since), m.clock(summary.At))
		}
	}
	if len(m.statuses) > 0 {
		last := m.statuses[len(m.statuses)-1]
		m.expect(m.history, last.Status == status.OK, "long after the last fault, the status is %+v", last)
	}
}

// isStalled reports whether a job was due throughout a period in which its process has run nothing. No limit holds a
// job for that long without letting another one run.
func (m model) isStalled(p *publish, from, to time.Time) bool {
	isDue := p.original() && p.confirmed && p.cause.end.Add(p.delay).Before(from)
	runsLater := len(p.runs) > 0 && p.runs[0].Start.After(to)
	isProgress := func(r *run) bool { return r.hold.process == p.process && r.End.After(from) && r.Start.Before(to) }
	return isDue && runsLater && !slices.ContainsFunc(m.runs, isProgress)
}
