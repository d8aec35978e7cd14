package core_test

import (
	"bytes"
	"context"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/core/drivertest"
	"github.com/goconsumer/consumer/internal/engineapi/eventkind"
	"github.com/goconsumer/consumer/internal/engineapi/jobrun"
	"github.com/goconsumer/consumer/internal/engineapi/suspectgate"
	"github.com/goconsumer/consumer/internal/shared/jobresult"
	"github.com/goconsumer/consumer/internal/testenv/shapes"
)

// poisonHandler signals its start and then blocks, simulating a killed process.
func poisonHandler(struck chan<- struct{}) core.Handler {
	return func(ctx context.Context, _ *core.Job) error {
		select {
		case struck <- struct{}{}:
		case <-ctx.Done():
		}
		<-ctx.Done()
		return context.Cause(ctx)
	}
}

// overlapDetector detects handlers that run at the same time as an isolated job.
type overlapDetector struct {
	running, isolated atomic.Int32
	beside            atomic.Int32 // handlers that overlapped an isolated job
}

func (a *overlapDetector) watch(isolated bool, h core.Handler) core.Handler {
	return func(ctx context.Context, j *core.Job) error {
		n := a.running.Add(1)
		defer a.running.Add(-1)
		if isolated {
			a.isolated.Add(1)
			defer a.isolated.Add(-1)
		}
		if a.isolated.Load() > 0 && n > 1 {
			a.beside.Add(1)
		}
		return h(ctx, j)
	}
}

// crashTwice crashes two processes that hold a job, making it a suspected poison job.
func (s *fixture) crashTwice(ids ...string) {
	for _, id := range ids {
		s.push(envelope(id, "suspect"))
	}
	for range 2 {
		d := s.m.Open()
		src, err := d.OpenSource(s.Context(), core.Binding{Queue: queue}, nopNotices{})
		if err != nil {
			s.Fatal(err)
		}
		for held := 0; held < len(ids); {
			ds, err := src.Receive(s.Context(), len(ids)-held)
			if err != nil {
				s.Fatal(err)
			}
			held += len(ds)
		}
		d.Crash()
		if err := src.Close(context.Background()); err != nil {
			s.Fatal(err)
		}
	}
	s.pass(10 * time.Second) // recovery
}

// nopNotices ignores all notices.
type nopNotices struct{}

func (nopNotices) State(core.Status) {}
func (nopNotices) Event(*core.Event) {}
func (nopNotices) Revoking([]core.Lane, time.Time) <-chan struct{} {
	drained := make(chan struct{})
	close(drained)
	return drained
}

func TestIsolationCoversTheWholeOSProcess(t *testing.T) {
	onEveryBroker(t, func(s *fixture) {
		s.crashTwice("suspect-0", "suspect-1")
		s.pushJobs(30, "job", "job")
		var a overlapDetector
		hs := map[string]core.Handler{
			"suspect": a.watch(true, work(500*time.Millisecond)),
			"job":     a.watch(false, work(50*time.Millisecond)),
		}
		gate := suspectgate.New() // two replicas of one OS process
		for range 2 {
			s.start(hs, func(c *core.EngineConfig) { c.Gate = gate })
		}
		s.pass(2 * time.Minute)
		s.want("handlers overlapping an isolated job", int(a.beside.Load()), 0)
		for i := range 30 {
			s.wantLast(fmt.Sprintf("job-%d", i), core.OutcomeSuccess)
		}
		for i := range 2 {
			s.wantLast(fmt.Sprintf("suspect-%d", i), core.OutcomeSuccess)
		}
		held := s.m.Held(queue)
		s.want("messages left", held.Waiting(), 0)
		s.want("dead letters", len(held.Dead), 0)
	})
}

// wantLast checks how a job ended; it may have been released before.
func (s *fixture) wantLast(id string, want core.Outcome) {
	s.Helper()
	got := s.outcomes(id)
	if len(got) == 0 || got[len(got)-1] != want {
		s.Errorf("job %s had outcomes %v, want %s in the end", id, got, want)
	}
}

func TestJobsRecoveredOnceAreNotIsolated(t *testing.T) {
	onEveryBroker(t, func(s *fixture) {
		s.pushJobs(4, "job", "job")
		release := make(chan struct{})
		var running atomic.Int32
		hs := map[string]core.Handler{"job": func(ctx context.Context, _ *core.Job) error {
			running.Add(1)
			defer running.Add(-1)
			select {
			case <-release:
			case <-ctx.Done():
			}
			return ctx.Err()
		}}
		first := s.start(hs)
		s.pass(time.Millisecond)
		first.crash()
		s.start(hs)
		s.pass(10 * time.Second)
		s.want("handlers that run side by side", int(running.Load()), 4)
		s.want("isolated runs", len(s.events(eventkind.Suspect)), 0)
		close(release)
		s.pass(time.Second)
		s.want("messages left", s.m.Held(queue).Waiting(), 0)
	})
}

func TestPoisonJobIsDeadLettered(t *testing.T) {
	for _, replicas := range []int{1, 2} {
		t.Run(fmt.Sprintf("replicas %d", replicas), func(t *testing.T) {
			onEveryBroker(t, func(s *fixture) {
				const maxCrashes = 3
				s.pushJobs(19, "healthy", "healthy")
				s.push(envelope("poison", "poison"))
				struck := make(chan struct{})
				hs := map[string]core.Handler{"healthy": work(300 * time.Millisecond), "poison": poisonHandler(struck)}
				killed := 0
				for len(s.outcomesOf("poison", core.OutcomeDead)) == 0 {
					engines := s.startProcess(replicas, hs, maxCrashes)
					select {
					case <-struck:
						killed++
						s.pass(50 * time.Millisecond) // the healthy jobs are in flight
						s.crashProcess(engines)
					case <-time.After(5 * time.Minute):
						for _, e := range engines {
							if err := e.drain(); err != nil {
								t.Errorf("stop: %v", err)
							}
						}
					}
					if killed > maxCrashes+3 {
						t.Fatalf("the poison job crashed %d workers, want at most max_crashes (%d) + 3", killed, maxCrashes)
					}
				}
				for i := range 19 {
					s.wantLast(fmt.Sprintf("healthy-%d", i), core.OutcomeSuccess)
				}
				held := s.m.Held(queue)
				s.want("dead letters", len(held.Dead), 1)
				if r := s.dead("poison"); r.Reason != jobrun.ReasonCrashed {
					t.Errorf("the poison job's dead letter says %q", r.Reason)
				}
				s.want("messages left", held.Waiting(), 0)
			})
		})
	}
}

func (s *fixture) outcomesOf(id string, want core.Outcome) (n []core.Outcome) {
	for _, o := range s.outcomes(id) {
		if o == want {
			n = append(n, o)
		}
	}
	return n
}

// startProcess runs some engines as one OS process: one driver, one gate.
func (s *fixture) startProcess(replicas int, hs map[string]core.Handler, maxCrashes int) []*engine {
	s.Helper()
	d, gate := s.m.Open(), suspectgate.New()
	var engines []*engine
	for i := range replicas {
		e := s.start(hs, func(c *core.EngineConfig) {
			c.Driver, c.Gate, c.Binding.Replica = d, gate, i
			c.Binding.Concurrency = 20
			c.MaxCrashes = maxCrashes
		})
		e.d = d
		engines = append(engines, e)
	}
	return engines
}

// crashProcess kills the OS process that the engines share.
func (s *fixture) crashProcess(engines []*engine) {
	engines[0].d.Crash()
	for _, e := range engines {
		e.Abort()
	}
	for _, e := range engines {
		<-e.ended
	}
}

func TestCompletedIsolatedRunCountsNoCrash(t *testing.T) {
	for name, result := range map[string]error{"retry": errBusy, "defer": jobresult.Defer(errBusy), "fail": core.Fail(errBusy)} {
		t.Run(name, func(t *testing.T) {
			onEveryBroker(t, func(s *fixture) {
				s.crashTwice("suspect")
				runs := 0
				s.start(map[string]core.Handler{"suspect": func(_ context.Context, j *core.Job) error {
					if j.Meta.Crashes() != 0 {
						t.Errorf("the handler sees meta.crashes %d", j.Meta.Crashes())
					}
					runs++
					if runs == 1 {
						return result
					}
					return nil
				}})
				s.pass(time.Minute)
				held := s.m.Held(queue)
				s.want("messages left", held.Waiting(), 0)
				if name == "fail" {
					s.want("crashes in the dead letter", s.dead("suspect").Job.Meta.Crashes(), 0)
					return
				}
				s.wantLast("suspect", core.OutcomeSuccess)
				s.want("handler runs", runs, 2)
			})
		})
	}
}

func TestShutdownDuringIsolationCountsNoCrash(t *testing.T) {
	onEveryBroker(t, func(s *fixture) {
		for round := range 3 {
			if round == 0 {
				s.crashTwice("suspect")
			}
			started := make(chan struct{}, 1)
			e := s.start(map[string]core.Handler{"suspect": func(ctx context.Context, _ *core.Job) error {
				started <- struct{}{}
				<-ctx.Done()
				return ctx.Err()
			}}, func(c *core.EngineConfig) {
				c.ShutdownTimeout = time.Millisecond
				c.MaxCrashes = 1
			})
			<-started
			if err := e.drain(); err != nil {
				t.Errorf("stop: %v", err)
			}
		}
		e := s.start(map[string]core.Handler{"suspect": succeed}, func(c *core.EngineConfig) { c.MaxCrashes = 1 })
		s.pass(time.Minute)
		s.wantLast("suspect", core.OutcomeSuccess)
		if err := e.drain(); err != nil {
			t.Errorf("stop: %v", err)
		}
	})
}

func TestFailedIsolationIsRetried(t *testing.T) {
	onEveryBroker(t, func(s *fixture) {
		s.crashTwice("suspect")
		s.m.Inject(drivertest.Fault{Op: drivertest.OpIsolate, Times: 2, Err: errBusy})
		s.start(map[string]core.Handler{"suspect": succeed})
		s.pass(time.Minute)
		s.wantLast("suspect", core.OutcomeSuccess)
		s.want("handler runs", len(s.events(eventkind.Started)), 1)
	})
}

func TestDisconnectsDuringIsolationDoNotDeadLetter(t *testing.T) {
	onBrokers(t, []drivertest.Shape{drivertest.Republishing(), shapes.UpperBound(), shapes.Lanes()}, func(s *fixture) {
		s.crashTwice("suspect")
		runs := 0
		e := s.start(map[string]core.Handler{"suspect": func(ctx context.Context, j *core.Job) error {
			runs++
			if runs > 8 {
				return nil
			}
			return work(time.Second)(ctx, j)
		}}, func(c *core.EngineConfig) { c.MaxCrashes = 2 })
		for range 8 {
			s.pass(500 * time.Millisecond)
			e.d.Cut()
		}
		s.pass(time.Minute)
		s.want("dead letters", len(s.m.Held(queue).Dead), 0)
		s.wantLast("suspect", core.OutcomeSuccess)
	})
}

func TestIsolationDoesNotWaitForFailingSettlements(t *testing.T) {
	onBroker(t, drivertest.Republishing(), func(s *fixture) {
		gate := suspectgate.New() // two processes of one OS process, on two brokers
		other := newFixture(s.T, drivertest.Republishing())
		other.m.Inject(drivertest.Fault{Op: drivertest.OpSettle, Err: errBusy})
		other.pushJobs(1, "job", "job")
		hs := map[string]core.Handler{"job": succeed, "suspect": succeed}
		other.start(hs, func(c *core.EngineConfig) { c.Gate = gate })
		s.pass(time.Second)
		other.want("failed settlements", min(len(other.events(eventkind.SettleError)), 1), 1)

		s.crashTwice("suspect")
		s.start(hs, func(c *core.EngineConfig) { c.Gate = gate })
		s.pass(10 * time.Second)
		s.wantLast("suspect", core.OutcomeSuccess)
	})
}

func TestUnsettledIsolatedJobDoesNotBlockOthers(t *testing.T) {
	onEveryBroker(t, func(s *fixture) {
		s.crashTwice("suspect")
		s.m.Inject(drivertest.Fault{Op: drivertest.OpSettle, Err: errBusy, Match: func(body []byte) bool {
			return bytes.Contains(body, []byte(`"suspect"`))
		}})
		gate := suspectgate.New()
		hs := map[string]core.Handler{"job": succeed, "suspect": succeed}
		s.start(hs, func(c *core.EngineConfig) { c.Gate = gate })
		s.pass(10 * time.Second)
		s.want("runs of the isolated job", len(s.events(eventkind.Started)), 1)

		other := newFixture(s.T, drivertest.Republishing())
		other.pushJobs(3, "job", "job")
		other.start(hs, func(c *core.EngineConfig) { c.Gate = gate })
		s.pass(10 * time.Second)
		for i := range 3 {
			other.wantLast(fmt.Sprintf("job-%d", i), core.OutcomeSuccess)
		}
	})
}

func TestIsolationWorksAfterAnEngineStopsWithUnsettledJobs(t *testing.T) {
	onBroker(t, drivertest.Republishing(), func(s *fixture) {
		gate := suspectgate.New()
		var a overlapDetector
		hs := map[string]core.Handler{"suspect": a.watch(true, work(time.Second)), "job": a.watch(false, work(time.Second))}
		ended := newFixture(s.T, drivertest.Republishing())
		ended.m.Inject(drivertest.Fault{Op: drivertest.OpSettle, Err: errBusy})
		ended.pushJobs(4, "job", "job")
		e := ended.start(hs, func(c *core.EngineConfig) { c.Gate = gate })
		s.pass(2 * time.Second)
		_ = e.drain()
		s.pass(time.Minute) // its settlements are tried once more and are stale

		busy := newFixture(s.T, drivertest.Republishing())
		busy.pushJobs(100, "job", "job")
		busy.start(hs, func(c *core.EngineConfig) { c.Gate = gate })
		s.crashTwice("suspect")
		s.start(hs, func(c *core.EngineConfig) { c.Gate = gate })
		s.pass(time.Minute)
		s.want("handlers overlapping an isolated job", int(a.beside.Load()), 0)
		s.wantLast("suspect", core.OutcomeSuccess)
	})
}
