package core_test

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/core/drivertest"
	"github.com/goconsumer/consumer/internal/engineapi/eventkind"
	"github.com/goconsumer/consumer/internal/testenv/shapes"
)

// stream feeds an engine with jobs of 100 ms, and measures how long they wait before and after their handlers.
type stream struct {
	*fixture
	claims, settlements atomic.Int64

	timesMu            sync.Mutex
	pushed, returned   map[string]time.Time
	toStart, toSettled map[string]time.Duration
}

type streamSource struct {
	core.Source
	stream *stream
}

func (s streamSource) Receive(ctx context.Context, limit int) ([]*core.Delivery, error) {
	s.stream.claims.Add(1)
	return s.Source.Receive(ctx, limit)
}

func (s streamSource) Settle(batch []core.Settlement, done func(int, error)) {
	s.stream.settlements.Add(1)
	s.Source.Settle(batch, done)
}

func startStream(f *fixture, slots int, adjust ...func(*core.EngineConfig)) *stream {
	s := &stream{
		fixture: f, pushed: map[string]time.Time{}, returned: map[string]time.Time{},
		toStart: map[string]time.Duration{}, toSettled: map[string]time.Duration{},
	}
	adjust = append(adjust, wrapSource(func(source core.Source) core.Source { return streamSource{source, s} }), func(c *core.EngineConfig) {
		c.Binding.Concurrency = slots
		c.Listeners = append(c.Listeners, s.measure)
	})
	f.start(map[string]core.Handler{"t": work(streamCost)}, adjust...)
	return s
}

const streamCost, streamGap = 100 * time.Millisecond, 3 * time.Millisecond

func (s *stream) measure(ev *core.Event) {
	s.timesMu.Lock()
	defer s.timesMu.Unlock()
	if ev.Kind == eventkind.Started {
		s.toStart[ev.Job.ID] = time.Since(s.pushed[ev.Job.ID])
		s.returned[ev.Job.ID] = time.Now().Add(streamCost)
	}
	if ev.Kind == eventkind.Finished {
		s.toSettled[ev.Job.ID] = time.Since(s.returned[ev.Job.ID])
	}
}

// send publishes n jobs with a gap after each. Their ids start with name.
func (s *stream) send(name string, n int, gap time.Duration) {
	for i := range n {
		id := fmt.Sprint(name, i)
		s.timesMu.Lock()
		s.pushed[id] = time.Now()
		s.timesMu.Unlock()
		if strings.HasPrefix(name, "keyed") {
			s.push(withMeta(id, "t", `"key":"`+id+`"`))
		} else {
			s.push(envelope(id, "t"))
		}
		s.pass(gap)
	}
}

// wantLongest checks the longest of some waits among the n jobs of a name.
func (s *stream) wantLongest(waits map[string]time.Duration, name string, n int, most time.Duration) {
	s.Helper()
	s.pass(time.Second)
	s.timesMu.Lock()
	defer s.timesMu.Unlock()
	for i := range n {
		waited, isKnown := waits[fmt.Sprint(name, i)]
		if !isKnown || waited > most {
			s.Fatalf("%s%d has waited for %s (known: %v), want at most %s", name, i, waited, isKnown, most)
		}
	}
}

func TestBusyQueueSharesItsRoundTrips(t *testing.T) {
	t.Parallel()
	for _, isStaged := range []bool{false, true} {
		t.Run(fmt.Sprint("staged=", isStaged), func(t *testing.T) {
			onBroker(t, drivertest.Republishing(), func(f *fixture) {
				const jobs = 1000
				var completions atomic.Int64
				s := startStream(f, 64, withStage(&core.Stage{
					Applies:  func(*core.Job) bool { return isStaged },
					Complete: func(context.Context, []*core.Ticket) { completions.Add(1) },
				}))
				s.send("job", jobs, streamGap)
				s.wantLongest(s.toStart, "job", jobs, 20*time.Millisecond)
				s.wantLongest(s.toSettled, "job", jobs, 20*time.Millisecond)
				if max(s.claims.Load(), s.settlements.Load(), completions.Load()) > jobs/5 {
					s.Errorf("%d claims, %d completions and %d settlements for %d jobs", s.claims.Load(), completions.Load(), s.settlements.Load(), jobs)
				}
				s.send("later", 3, streamGap)
				s.wantLongest(s.toStart, "later", 3, 0)
				s.wantLongest(s.toSettled, "later", 3, 0)
			})
		})
	}
}

// sparingSource returns one job at a time, as a source does that takes turns among many lanes.
type sparingSource struct{ core.Source }

func (s sparingSource) Receive(ctx context.Context, _ int) ([]*core.Delivery, error) {
	return s.Source.Receive(ctx, 1)
}

func TestShortReceivesDoNotLimitTheRate(t *testing.T) {
	onBroker(t, shapes.Lanes(), func(f *fixture) {
		s := startStream(f, 64, wrapSource(func(source core.Source) core.Source { return sparingSource{source} }))
		s.send("job", 300, streamGap)
		s.wantLongest(s.toStart, "job", 300, 0)
	})
}

func TestBacklogIsNotPaced(t *testing.T) {
	onBroker(t, drivertest.Republishing(), func(f *fixture) {
		s := startStream(f, 16)
		s.send("job", 300, streamGap)
		s.pass(time.Second)
		s.wantLongest(s.toSettled, "job", 250, 0)
	})
}

func TestJobsThatOthersWaitForAreNotPaced(t *testing.T) {
	t.Parallel()
	keyed := drivertest.Republishing()
	keyed.Keyed = true
	isNamed := func(prefix string) func(*core.Job) bool {
		return func(job *core.Job) bool { return strings.HasPrefix(job.ID, prefix) }
	}
	for name, adjust := range map[string]func(*core.EngineConfig){
		"keyed": func(c *core.EngineConfig) {
			c.Binding.Ordering = core.OrderingKey
			c.Binding.OrderBy = "meta.key"
		},
		"step": withStage(&core.Stage{Applies: isNamed("step"), Unpaced: true}),
		"limited": withStage(&core.Stage{Applies: isNamed("limited first"), Admit: func(_ context.Context, tickets []*core.Ticket) error {
			tickets[0].Wait(core.Wait{Key: "k", Stay: true, Retry: time.Hour})
			return nil
		}}),
	} {
		t.Run(name, func(t *testing.T) {
			onBroker(t, keyed, func(f *fixture) {
				s := startStream(f, 64, adjust)
				s.send("before", 100, streamGap)
				s.send(name+" first", 1, 0)
				s.send("between", 10, streamGap)
				s.send(name, 500, streamGap)
				s.wantLongest(s.toStart, name, 500, 0)
				s.wantLongest(s.toSettled, name, 500, 0)
			})
		})
	}
}
