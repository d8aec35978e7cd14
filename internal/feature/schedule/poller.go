package schedule

import (
	"context"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/host"
)

const (
	pollInterval = time.Second
	// Nobody else writes to a memory store, so its poller waits for the next due time or a change.
	// It wakes meanwhile only to notice that the wall clock has moved.
	memoryHorizon  = 200 * 365 * 24 * time.Hour
	memoryMaxSleep = time.Minute
)

// poller finds the lanes that have due schedules, and runs one dispatcher for each at a time.
type poller struct {
	service  *host.Service
	catalog  catalog
	inMemory bool

	// Only the goroutine of run uses these.
	dispatchers map[string]*dispatcher // by lane; nil while that lane's dispatcher runs
	running     sync.WaitGroup
	finished    chan *dispatcher
}

func newPoller(s *host.Service, c catalog) *poller {
	return &poller{
		service: s, catalog: c, inMemory: s.StateConfig().State.Transport == "",
		dispatchers: map[string]*dispatcher{}, finished: make(chan *dispatcher),
	}
}

func (p *poller) run(ctx context.Context) {
	defer p.running.Wait()
	for ctx.Err() == nil {
		var timer <-chan time.Time
		if sleep := p.poll(ctx); sleep > 0 {
			timer = time.After(sleep)
		}
		select {
		case d := <-p.finished:
			p.dispatchers[d.lane] = d
		case <-p.catalog.changed:
		case <-timer:
		case <-ctx.Done():
		}
	}
}

// poll starts the dispatchers of due lanes. It returns the time until the next poll, or 0 for none.
func (p *poller) poll(ctx context.Context) (sleep time.Duration) {
	horizon, sleep := pollInterval, pollInterval
	if p.inMemory {
		horizon, sleep = memoryHorizon, memoryMaxSleep
	}
	replies, err := p.catalog.run(ctx, pollScript, strconv.FormatInt(horizon.Milliseconds(), 10))
	if err != nil { // the store logs its outage once
		return pollInterval
	}
	if p.inMemory && len(replies) == 0 {
		return 0
	}
	for pair := range slices.Chunk(replies, 2) {
		l, err := parseLane(pair[0])
		if err != nil {
			continue
		}
		process, served := l.declared(p.service)
		switch wait := time.Duration(parseMillis(pair[1])) * time.Millisecond; {
		case !served:
		case wait > 0:
			sleep = min(sleep, wait)
		default:
			p.start(ctx, pair[0], process)
		}
	}
	return sleep
}

func (p *poller) start(ctx context.Context, lane, process string) {
	d, known := p.dispatchers[lane]
	if known && d == nil {
		return
	}
	if !known {
		d = &dispatcher{catalog: p.catalog, lane: lane, shadowed: func(name string) bool {
			_, ok := configured(p.service, name)
			return ok
		}}
	}
	d.log = p.service.Logger().With("process", process)
	d.publish = func(ctx context.Context, jobs []core.Outgoing) []error { return p.service.Publish(ctx, process, jobs) }
	p.dispatchers[lane] = nil
	p.running.Go(func() {
		d.drain(ctx)
		select {
		case p.finished <- d:
		case <-ctx.Done():
		}
	})
}
