package core_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/core/drivertest"
	"github.com/goconsumer/consumer/internal/engineapi/eventkind"
	"github.com/goconsumer/consumer/internal/engineapi/jobrun"
	"github.com/goconsumer/consumer/internal/testenv"
)

// workerPool is a Reserver whose jobs take a second.
type workerPool struct {
	size    int
	idle    chan struct{} // one element per idle worker
	report  func(error)
	bulkLen chan int
}

func newWorkerPool(size, idle int) *workerPool {
	p := &workerPool{size: size, idle: make(chan struct{}, size), bulkLen: make(chan int, 10)}
	for range idle {
		p.Release()
	}
	return p
}

func (p *workerPool) Size() int { return p.size }

func (p *workerPool) Release() { p.idle <- struct{}{} }

func (p *workerPool) Attach(report func(error)) (detach func()) {
	p.report = report
	report(nil)
	return func() { p.report = nil }
}

func (p *workerPool) Reserve(ctx context.Context) jobrun.Reservation {
	select {
	case <-p.idle:
		return p
	case <-ctx.Done():
		return nil
	}
}

func (p *workerPool) TryReserve() jobrun.Reservation {
	select {
	case <-p.idle:
		return p
	default:
		return nil
	}
}

func (p *workerPool) Handle(ctx context.Context, job *core.Job) error {
	worker := jobrun.TakeReservation(ctx)
	if worker == nil || jobrun.TakeReservation(ctx) != nil {
		return core.Fail(errors.New("the job does not have exactly one worker"))
	}
	defer worker.Release()
	return work(time.Second)(ctx, job)
}

func (p *workerPool) HandleBulk(_ context.Context, jobs []core.BulkJob[[]byte]) error {
	p.bulkLen <- len(jobs)
	return nil
}

// withPool replaces the handlers with a pool for the type "pooled", and others.
func (s *fixture) withPool(pool *workerPool, others map[string]core.Handler) func(*core.EngineConfig) {
	s.Helper()
	registry := core.NewRegistry()
	err := registry.HandlePool("pooled", pool)
	for pattern, h := range others {
		err = errors.Join(err, registry.Handle(pattern, h))
	}
	view, viewErr := registry.View(nil)
	if err != nil || viewErr != nil {
		s.Fatal(err, viewErr)
	}
	return func(c *core.EngineConfig) { c.Handlers = view }
}

func TestJobsWaitForAPoolWithoutASlot(t *testing.T) {
	onBroker(t, drivertest.Republishing(), func(s *fixture) {
		pool := newWorkerPool(1, 1)
		plain := func(ctx context.Context, _ *core.Job) error {
			if jobrun.TakeReservation(ctx) != nil {
				return core.Fail(errors.New("a job of another handler has a worker"))
			}
			return nil
		}
		s.pushJobs(6, "pooled", "pooled")
		s.pushJobs(1, "plain", "plain")
		e := s.start(nil, s.withPool(pool, map[string]core.Handler{"plain": plain}))
		s.pass(500 * time.Millisecond)
		s.want("slots", e.Concurrency(), 4)
		s.want("running", e.Running(), 1)
		s.wantOutcomes("plain-0", core.OutcomeSuccess)
		s.pass(6 * time.Second)
		s.want("finished", len(s.events(eventkind.Finished)), 7)
		s.want("dead letters", len(s.m.Held(queue).Dead), 0)
		s.want("idle workers", len(pool.idle), 1)
	})
}

func TestAllJobsThatWaitForAPoolStartWhenItsWorkersAreFree(t *testing.T) {
	onBroker(t, drivertest.Republishing(), func(s *fixture) {
		pool := newWorkerPool(3, 0)
		s.pushJobs(10, "j", "pooled")
		e := s.start(nil, s.withPool(pool, nil))
		s.pass(200 * time.Millisecond)
		s.want("jobs in memory", e.Held(), 3)
		for range 3 {
			pool.Release()
		}
		s.pass(time.Millisecond)
		s.want("running", e.Running(), 3)
	})
}

func TestPoolWorkerIsReturnedIfItsJobDoesNotStart(t *testing.T) {
	marks := map[string]func(*core.Ticket){
		"cancelled": (*core.Ticket).Cancel,
		"refused":   func(ticket *core.Ticket) { ticket.Wait(core.Wait{Reason: "rate limit", Retry: time.Minute}) },
	}
	for name, mark := range marks {
		t.Run(name, func(t *testing.T) {
			onBroker(t, drivertest.Republishing(), func(s *fixture) {
				pool := newWorkerPool(1, 0)
				stage := &scriptedStage{}
				stage.mark = func(ticket *core.Ticket) {
					if stage.count("admit") > 1 {
						mark(ticket)
					}
				}
				s.pushJobs(1, "j", "pooled")
				s.start(nil, s.withPool(pool, nil), stage.install)
				s.pass(time.Second)
				pool.Release()
				s.pass(time.Second)
				s.wantStarts()
				s.want("admissions", stage.count("admit"), 2)
				s.want("idle workers", len(pool.idle), 1)
			})
		})
	}
}

func TestUnavailablePoolHaltsTheEngine(t *testing.T) {
	onBroker(t, drivertest.Republishing(), func(s *fixture) {
		pool := newWorkerPool(1, 0)
		s.pushJobs(1, "j", "pooled")
		e := s.start(nil, s.withPool(pool, nil))
		s.pass(200 * time.Millisecond)
		pool.report(errors.New("no worker starts"))
		s.pass(time.Second)
		s.wantOutcomes("j-0", core.OutcomeReleased)
		if e.Status().Reason != "handler for pooled: no worker starts" {
			s.Errorf("status: %+v", e.Status())
		}
		pool.Release() // the engine has asked for it, and must give it back
		s.pass(time.Second)
		s.want("idle workers", len(pool.idle), 1)
		pool.report(nil)
		s.pass(2 * time.Second)
		s.wantLast("j-0", core.OutcomeSuccess)
		if err := e.drain(); err != nil || pool.report != nil {
			s.Errorf("the engine ended with %v; still attached: %v", err, pool.report != nil)
		}
	})
}

func TestPoolsLimitTheConcurrencyToTheirSize(t *testing.T) {
	onBroker(t, drivertest.Republishing(), func(s *fixture) {
		e := s.start(nil, s.withPool(newWorkerPool(2, 2), nil))
		s.want("slots", e.Concurrency(), 2)
		e.SetConcurrency(9)
		s.want("slots after an increase", e.Concurrency(), 2)
		s.want("slots without handlers", s.start(nil).Concurrency(), 4)
	})
}

func TestBulkPoolGetsBatchesWithoutReservations(t *testing.T) {
	onBroker(t, drivertest.Republishing(), func(s *fixture) {
		pool := newWorkerPool(1, 0)
		registry := core.NewRegistry()
		if err := registry.HandleBulkPool("pooled", core.BulkOptions{Size: 3}, pool); err != nil {
			s.Fatal(err)
		}
		view, err := registry.View(nil)
		if err != nil {
			s.Fatal(err)
		}
		s.pushJobs(3, "j", "pooled")
		s.start(nil, func(c *core.EngineConfig) { c.Handlers = view })
		s.pass(time.Second)
		s.want("calls", len(pool.bulkLen), 1)
		s.want("finished", len(s.events(eventkind.Finished)), 3)
	})
}

func TestNilPoolIsRefused(t *testing.T) {
	t.Parallel()
	registry := core.NewRegistry()
	for _, err := range []error{registry.HandlePool("a", nil), registry.HandleBulkPool("a", core.BulkOptions{}, nil)} {
		if err == nil || !strings.Contains(err.Error(), "the handler is nil") {
			t.Errorf("got %v", err)
		}
	}
	if jobrun.TakeReservation(t.Context()) != nil {
		t.Error("there is a reservation outside a handler")
	}
}

func TestReportDuringAShutdownDoesNotAnnounceTheShutdown(t *testing.T) {
	onBroker(t, drivertest.Republishing(), func(s *fixture) {
		pool := newWorkerPool(1, 1)
		slow := func(context.Context, *core.Job) error {
			time.Sleep(time.Second)
			pool.report(nil)
			return nil
		}
		s.pushJobs(1, "j", "slow")
		e := s.start(nil, s.withPool(pool, map[string]core.Handler{"slow": slow}))
		s.pass(500 * time.Millisecond)
		announced := len(s.events(eventkind.Status))
		if err := e.drain(); err != nil {
			s.Fatal(err)
		}
		s.wantOutcomes("j-0", core.OutcomeSuccess)
		s.want("status events", len(s.events(eventkind.Status)), announced)
	})
}

// bootingPool has no worker at first.
type bootingPool struct{ *workerPool }

func (p bootingPool) Attach(report func(error)) (detach func()) {
	p.report = report
	report(errBusy)
	return func() {}
}

func TestAStartIsAnnouncedAsNotReadyOnlyAfterAMinute(t *testing.T) {
	onBroker(t, drivertest.Republishing(), func(s *fixture) {
		pool := bootingPool{newWorkerPool(1, 1)}
		registry := core.NewRegistry()
		testenv.Must(s, registry.HandlePool("pooled", pool))
		view, err := registry.View(nil)
		testenv.Must(s, err)
		s.start(nil, func(c *core.EngineConfig) { c.Handlers = view })
		s.pass(59 * time.Second)
		s.want("events of a normal start", len(s.events(eventkind.Status)), 0)
		s.pass(2 * time.Second)
		s.want("events of a slow start", len(s.events(eventkind.Status)), 1)
	})
}

func TestAnEngineThatStaysNotReadySaysSoAfterFiveSecondsAndThenEachMinute(t *testing.T) {
	onBroker(t, drivertest.Republishing(), func(s *fixture) {
		pool := newWorkerPool(1, 1)
		s.start(nil, s.withPool(pool, nil))
		s.pass(time.Second)
		began := time.Now()
		pool.report(errBusy)
		s.pass(150 * time.Second)
		pool.report(nil)
		s.pass(time.Hour)
		var got []string
		for _, ev := range s.events(eventkind.Status)[1:] {
			got = append(got, fmt.Sprint(ev.Time.Sub(began), " ", ev.Status.Ready))
		}
		if strings.Join(got, ", ") != "0s false, 5s false, 1m5s false, 2m5s false, 2m30s true" {
			s.Errorf("got %q", got)
		}
	})
}
