package history

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/goconsumer/consumer/internal/host"
)

const (
	// A watched queue is counted again after agePerJob for each of its jobs, within these bounds. So a small queue
	// looks live, and a large one is left to the hosts' turns.
	agePerJob     = 100 * time.Microsecond
	minWatchedAge = time.Second
	maxWatchedAge = sampleInterval + turnTime
	// overdueAge leaves time for the next host's turn after a sampler has died.
	overdueAge = 2*sampleInterval + turnTime
	// scrapePatience is less than the second for which a scrape waits.
	scrapePatience = 800 * time.Millisecond
)

// view picks one of a queue's samples, under sampler.mu.
type view func(*queue) host.QueueSample

func whole(q *queue) host.QueueSample { return q.latest }

// newest may lack the keys.
func newest(q *queue) host.QueueSample {
	if q.keyless.At.After(q.latest.At) && q.latest.Err == nil {
		return q.keyless
	}
	return q.latest
}

// demand says how old a reader's samples may be. Its functions are called under sampler.mu.
type demand struct {
	view view
	// From the age readAfter on, the store is asked for a newer sample. From countAfter on, this program counts.
	readAfter, countAfter func(*queue) time.Duration
}

var (
	watching     = demand{view: whole, readAfter: watchedAge, countAfter: watchedAge}
	scrapingHost = demand{
		view:       newest,
		readAfter:  func(*queue) time.Duration { return sampleInterval },
		countAfter: func(*queue) time.Duration { return overdueAge },
	}
	// While no host shares samples, an autoscaler waits for these to start the first one.
	scrapingServer = demand{view: newest, readAfter: watchedAge, countAfter: servedAge}
)

func watchedAge(q *queue) time.Duration {
	if !q.isShared {
		return minWatchedAge
	}
	stats := newest(q).Stats
	jobs := sumOf(stats.Ready, stats.InFlight, stats.Delayed, stats.Dead)
	return min(max(time.Duration(jobs)*agePerJob, minWatchedAge), maxWatchedAge)
}

func servedAge(q *queue) time.Duration {
	if time.Since(q.sharedAt) < maxWatchedAge {
		return maxWatchedAge
	}
	return watchedAge(q)
}

// Recent implements host.Samples.
func (s *sampler) Recent(ctx context.Context, processes ...string) []host.QueueSample {
	queues := s.queuesOf(processes...)
	began := time.Now()
	s.startRefresh(queues, watching)
	s.await(ctx, queues...)
	// A refresh that was under way may have been for a scrape, or from before an operator's action.
	s.startRefresh(s.outdatedAt(began, queues, whole, watchedAge), watching)
	s.await(ctx, queues...)

	all := make([]host.QueueSample, len(queues))
	outdated := s.outdatedAt(began, queues, whole, watchedAge)
	for i, q := range queues {
		all[i] = s.sampleOf(q, whole)
		if ctx.Err() != nil && slices.Contains(outdated, q) {
			all[i] = host.QueueSample{Err: ctx.Err()}
		}
	}
	return all
}

// Latest implements host.Samples. The calls of one scrape share a refresh.
func (s *sampler) Latest(ctx context.Context, process string) host.QueueSample {
	q := s.queueOf(process)
	s.isScraped.Store(true)
	if q.isShared {
		s.refreshForScrape(q)
	} else {
		s.startRefresh([]*queue{q}, watching)
	}
	if time.Since(s.sampleOf(q, newest).At) < sampleLifetime {
		limited, cancel := context.WithTimeout(ctx, scrapePatience)
		defer cancel()
		ctx = limited
	}
	s.await(ctx, q)
	return s.sampleOf(q, newest)
}

func (s *sampler) refreshForScrape(q *queue) {
	wanted := scrapingHost
	if s.feature.Runner.Host() == nil {
		wanted = scrapingServer
	}
	s.scrapeMu.Lock()
	defer s.scrapeMu.Unlock()
	if s.refreshOf(q) != nil || len(s.outdatedAt(time.Now(), []*queue{q}, wanted.view, wanted.readAfter)) == 0 {
		return
	}
	others := slices.DeleteFunc(s.queuesOf(s.exported()...), func(other *queue) bool { return !other.isShared })
	s.startRefresh(append(others, q), wanted)
}

func (s *sampler) refreshOf(q *queue) <-chan struct{} {
	s.mu.Lock()
	defer s.mu.Unlock()
	return q.refreshed
}

// Expire implements host.Samples.
func (s *sampler) Expire() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.expiredAt = time.Now()
}

func (s *sampler) sampleOf(q *queue, pick view) host.QueueSample {
	s.mu.Lock()
	defer s.mu.Unlock()
	if pick(q).At.IsZero() {
		return host.QueueSample{Err: errors.New("the jobs have not been counted yet")}
	}
	return pick(q)
}

// outdatedAt returns the queues whose samples would not have done at a time.
func (s *sampler) outdatedAt(at time.Time, queues []*queue, pick view, maxAge func(*queue) time.Duration) (outdated []*queue) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, q := range queues {
		limit := maxAge(q)
		if q.latest.Err != nil {
			limit = min(limit, sampleInterval)
		}
		countedAt := pick(q).At
		if at.Sub(countedAt) >= limit || countedAt.Before(s.expiredAt) {
			outdated = append(outdated, q)
		}
	}
	return outdated
}

// startRefresh passes over the queues whose samples will do, or are being refreshed.
func (s *sampler) startRefresh(queues []*queue, wanted demand) {
	outdated := s.outdatedAt(time.Now(), queues, wanted.view, wanted.readAfter)
	s.mu.Lock()
	defer s.mu.Unlock()
	var own []*queue
	for _, q := range outdated {
		if q.refreshed == nil {
			q.refreshed = make(chan struct{})
			own = append(own, q)
		}
	}
	if len(own) > 0 {
		go s.refresh(own, wanted)
	}
}

func (s *sampler) refresh(queues []*queue, wanted demand) {
	ctx, cancel := context.WithTimeout(s.lifetime.Context(), host.SampleTimeout)
	defer cancel()
	s.adoptShared(ctx, queues)
	uncounted := s.outdatedAt(time.Now(), queues, wanted.view, wanted.countAfter)
	for _, q := range queues {
		if !slices.Contains(uncounted, q) {
			s.endRefresh(q)
		}
	}
	s.countAll(ctx, uncounted, s.endRefresh)
	s.share(s.lifetime.Context(), uncounted)
}

func (s *sampler) endRefresh(q *queue) {
	s.mu.Lock()
	defer s.mu.Unlock()
	close(q.refreshed)
	q.refreshed = nil
}

func (s *sampler) await(ctx context.Context, queues ...*queue) {
	for _, q := range queues {
		refreshed := s.refreshOf(q)
		if refreshed == nil {
			continue
		}
		select {
		case <-refreshed:
		case <-ctx.Done():
		}
	}
}
