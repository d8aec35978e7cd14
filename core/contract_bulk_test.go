package core_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/core/drivertest"
	"github.com/goconsumer/consumer/internal/engineapi/bounds"
	"github.com/goconsumer/consumer/internal/engineapi/eventkind"
	"github.com/goconsumer/consumer/internal/engineapi/jobrun"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/shapes"
)

type (
	row  struct{ N int }
	rows = []core.BulkJob[row]
)

// bulkRig runs a bulk handler for the type "row", and records its calls.
type bulkRig struct {
	core.BulkOptions
	handle     func(context.Context, rows) error // nil succeeds
	others     map[string]core.Handler
	middleware []core.Middleware

	mu    sync.Mutex
	calls [][]string // job ids
}

func (r *bulkRig) start(s *fixture, adjust ...func(*core.EngineConfig)) *engine {
	registry := core.NewRegistry()
	err := core.HandleBulk(registry, "row", r.BulkOptions, func(ctx context.Context, jobs rows) error {
		var ids []string
		for _, job := range jobs {
			ids = append(ids, job.Job.ID)
		}
		r.mu.Lock()
		r.calls = append(r.calls, ids)
		r.mu.Unlock()
		if r.handle == nil {
			return nil
		}
		return r.handle(ctx, jobs)
	}, r.middleware...)
	for pattern, h := range r.others {
		err = errors.Join(err, registry.Handle(pattern, h))
	}
	view, viewErr := registry.View(nil)
	if err != nil || viewErr != nil {
		s.Fatal(err, viewErr)
	}
	return s.start(nil, append(adjust, func(cfg *core.EngineConfig) { cfg.Handlers = view })...)
}

func (r *bulkRig) sizes() (sizes []int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, call := range r.calls {
		sizes = append(sizes, len(call))
	}
	return sizes
}

func (r *bulkRig) wantSizes(s *fixture, want ...int) {
	s.Helper()
	if got := r.sizes(); !slices.Equal(got, want) {
		s.Errorf("calls had %v jobs, want %v", got, want)
	}
}

func slots(n int) func(*core.EngineConfig) {
	return func(cfg *core.EngineConfig) { cfg.Binding.Concurrency = n }
}

func withStage(stage *core.Stage) func(*core.EngineConfig) {
	return func(cfg *core.EngineConfig) { cfg.Extensions = append(cfg.Extensions, core.Extension{Stage: stage}) }
}

func slowStage() *core.Stage {
	return &core.Stage{Admit: func(context.Context, []*core.Ticket) error {
		time.Sleep(time.Millisecond)
		return nil
	}}
}

func bulkWork(d time.Duration) func(context.Context, rows) error {
	return func(ctx context.Context, _ rows) error { return work(d)(ctx, nil) }
}

func has(jobs rows, id string) bool {
	return slices.ContainsFunc(jobs, func(j core.BulkJob[row]) bool { return j.Job.ID == id })
}

func TestBatchesFillBeyondTheConcurrency(t *testing.T) {
	testenv.NotShort(t)
	for name, others := range map[string]map[string]core.Handler{"alone": nil, "beside a plain handler": {"plain": succeed}} {
		for _, staged := range []bool{false, true} {
			t.Run(fmt.Sprint(name, ", staged ", staged), func(t *testing.T) {
				shapes := drivertest.Shapes()
				for i := range shapes {
					shapes[i].Window = 0
				}
				onBrokers(t, shapes, func(s *fixture) {
					s.pushJobs(1250, "r", "row")
					r := &bulkRig{BulkOptions: core.BulkOptions{Size: 500, Wait: 10 * time.Second}, others: others, handle: bulkWork(time.Second)}
					if staged {
						r.start(s, slots(1), withStage(slowStage()))
					} else {
						r.start(s, slots(1))
					}
					s.pass(5 * time.Second)
					r.wantSizes(s, 500, 500)
					s.pass(10 * time.Second)
					r.wantSizes(s, 500, 500, 250)
					s.want("jobs left", s.m.Held(queue).Waiting(), 0)
				})
			})
		}
	}
}

func TestPartialBatchStartsOnTimeOnABusyWorker(t *testing.T) {
	onEveryBroker(t, func(s *fixture) {
		r := &bulkRig{BulkOptions: core.BulkOptions{Size: 50, Wait: time.Second}, others: map[string]core.Handler{"slow": work(time.Minute)}}
		r.start(s, slots(2))
		s.pushJobs(3, "r", "row")
		s.pass(10 * time.Millisecond)
		s.pushJobs(20, "s", "slow")
		s.pass(time.Second)
		r.wantSizes(s, 3)
	})
}

func TestTrickleDoesNotDelayABatch(t *testing.T) {
	onEveryBroker(t, func(s *fixture) {
		r := &bulkRig{BulkOptions: core.BulkOptions{Size: 50, Wait: time.Second}}
		r.start(s)
		for i := range 7 {
			s.push(envelope(fmt.Sprint(i), "row"))
			s.pass(300 * time.Millisecond)
		}
		r.wantSizes(s, 4)
	})
}

func TestBulkResultsArePerJob(t *testing.T) {
	onEveryBroker(t, func(s *fixture) {
		results := map[string]error{"r-1": errors.New("later"), "r-2": core.Fail(errors.New("never")), "r-3": core.Discard(nil)}
		r := &bulkRig{handle: func(_ context.Context, jobs rows) error {
			var errs core.BulkErrors
			for _, job := range jobs {
				errs = append(errs, results[job.Job.ID])
			}
			return errs
		}}
		s.pushJobs(4, "r", "row")
		s.push(`{"jobId":"odd","jobType":"row","payload":{"N":"text"}}`)
		r.start(s)
		s.pass(5 * time.Second)
		s.wantOutcomes("r-0", core.OutcomeSuccess)
		s.wantOutcomes("r-1", core.OutcomeRequeued, core.OutcomeRequeued, core.OutcomeDead)
		s.wantOutcomes("r-2", core.OutcomeDead)
		s.wantOutcomes("r-3", core.OutcomeDiscarded)
		s.wantOutcomes("odd", core.OutcomeDeferred, core.OutcomeDeferred, core.OutcomeDead)
		r.wantSizes(s, 4, 1, 1)
	})
}

func TestOneBadJobDoesNotKillItsBatch(t *testing.T) {
	for name, c := range map[string]struct {
		fail        func() error
		maxAttempts int
	}{
		"panic":        {func() error { panic("bad row") }, 1},
		"split":        {func() error { return jobrun.Split(core.Fail(errors.New("bad row"))) }, 1},
		"shared error": {func() error { return errors.New("bad row") }, 3},
	} {
		t.Run(name, func(t *testing.T) {
			onEveryBroker(t, func(s *fixture) {
				r := &bulkRig{handle: func(_ context.Context, jobs rows) error {
					if has(jobs, "r-11") {
						return c.fail()
					}
					return nil
				}}
				s.pushJobs(30, "r", "row")
				r.start(s, func(cfg *core.EngineConfig) { cfg.Retry.MaxAttempts = c.maxAttempts })
				s.pass(10 * time.Second)
				held := s.m.Held(queue)
				if len(held.Dead) != 1 || held.Waiting() != 0 || !strings.Contains(s.dead("r-11").Error, "bad row") {
					s.Errorf("%d dead letters and %d waiting jobs", len(held.Dead), held.Waiting())
				}
			})
		})
	}
}

func TestWrongNumberOfResultsRetriesAll(t *testing.T) {
	onBroker(t, drivertest.Shape{}, func(s *fixture) {
		s.pushJobs(2, "r", "row")
		(&bulkRig{handle: func(context.Context, rows) error { return core.BulkErrors{nil} }}).start(s)
		s.pass(150 * time.Millisecond)
		s.wantOutcomes("r-0", core.OutcomeRequeued)
		if text := s.events(eventkind.Finished)[0].ErrText; !strings.Contains(text, "1 results for 2 jobs") {
			s.Errorf("the error is %q", text)
		}
	})
}

func TestErrorBesideBulkErrorsIsNotLost(t *testing.T) {
	passed := core.BulkErrors{nil, nil}
	for name, c := range map[string]struct {
		err  error
		want core.Outcome
	}{
		"wrapped":              {fmt.Errorf("insert: %w", passed), core.OutcomeSuccess},
		"joined with nil":      {errors.Join(nil, passed), core.OutcomeSuccess},
		"joined with an error": {fmt.Errorf("insert: %w", errors.Join(passed, errors.New("commit failed"))), core.OutcomeRequeued},
	} {
		t.Run(name, func(t *testing.T) {
			onBroker(t, drivertest.Shape{}, func(s *fixture) {
				s.pushJobs(2, "r", "row")
				(&bulkRig{handle: func(context.Context, rows) error { return c.err }}).start(s)
				s.pass(150 * time.Millisecond)
				s.wantOutcomes("r-0", c.want)
			})
		})
	}
}

func TestPauseAndShutdownRequeueAPartialBatch(t *testing.T) {
	onEveryBroker(t, func(s *fixture) {
		r := &bulkRig{BulkOptions: core.BulkOptions{Wait: time.Minute}}
		s.pushJobs(3, "r", "row")
		e := r.start(s)
		s.pass(time.Second)
		e.Pause()
		s.pass(2 * time.Minute)
		e.Resume()
		s.pass(time.Second)
		if err := e.drain(); err != nil {
			s.Fatal(err)
		}
		r.wantSizes(s)
		s.wantOutcomes("r-1", core.OutcomeReleased, core.OutcomeReleased)
		s.want("jobs left", s.m.Held(queue).Waiting(), 3)
	})
}

func TestStuckBulkCallCountsOnce(t *testing.T) {
	onEveryBroker(t, func(s *fixture) {
		var calls atomic.Int64
		r := &bulkRig{handle: func(ctx context.Context, _ rows) error {
			if calls.Add(1) == 1 {
				time.Sleep(time.Minute)
				if !errors.Is(context.Cause(ctx), jobrun.ErrTimedOut) {
					s.Errorf("the cause is %v", context.Cause(ctx))
				}
			}
			return nil
		}}
		s.pushJobs(40, "r", "row")
		e := r.start(s, slots(1), func(cfg *core.EngineConfig) { cfg.Timeout = time.Second })
		s.pass(10 * time.Second)
		s.want("stuck handlers", e.Stuck(), 1)
		s.wantOutcomes("r-7", core.OutcomeRequeued, core.OutcomeSuccess)
		if stack := s.events(eventkind.Stuck)[0].Stack; !strings.Contains(string(stack), "TestStuckBulkCallCountsOnce") {
			s.Errorf("the stack is not the handler's:\n%s", stack)
		}
		s.pass(time.Minute)
		s.want("stuck handlers at the end", e.Stuck(), 0)
	})
}

func TestBulkContexts(t *testing.T) {
	onBroker(t, drivertest.Shape{}, func(s *fixture) {
		type key struct{}
		r := &bulkRig{handle: func(ctx context.Context, jobs rows) error {
			if core.JobFrom(ctx) != nil || ctx.Value(key{}) != nil || jobs[1].Context().Value(key{}) != "r-1" {
				s.Error("the values of a job must be in its own context only")
			}
			jobrun.Cancel(jobs[0].Context())
			jobrun.Extend(ctx, time.Hour)
			return core.BulkErrors{errors.New("skipped"), work(time.Minute)(ctx, nil)}
		}}
		r.middleware = append(r.middleware, func(next core.Handler) core.Handler {
			return func(ctx context.Context, job *core.Job) error {
				return next(context.WithValue(ctx, key{}, job.ID), job)
			}
		})
		s.pushJobs(2, "r", "row")
		r.start(s, func(cfg *core.EngineConfig) { cfg.Timeout = time.Second })
		s.pass(2 * time.Minute)
		s.wantOutcomes("r-0", core.OutcomeDiscarded)
		s.wantOutcomes("r-1", core.OutcomeSuccess)
		s.want("timeouts", len(s.events(eventkind.TimedOut)), 0)
	})
}

func TestBlockingMiddlewareDoesNotDeadlockABatch(t *testing.T) {
	onBroker(t, drivertest.Shape{}, func(s *fixture) {
		semaphore := make(chan struct{}, 4)
		r := &bulkRig{middleware: []core.Middleware{func(next core.Handler) core.Handler {
			return func(ctx context.Context, job *core.Job) error {
				semaphore <- struct{}{}
				defer func() { <-semaphore }()
				return next(ctx, job)
			}
		}}}
		s.pushJobs(10, "r", "row")
		r.start(s)
		s.pass(time.Second)
		r.wantSizes(s, 4, 4, 2)
	})
}

func TestJobCancelledWhileItsBatchFillsDoesNotStart(t *testing.T) {
	onBroker(t, drivertest.Shape{}, func(s *fixture) {
		back := time.Now().Add(3 * time.Second)
		r := &bulkRig{BulkOptions: core.BulkOptions{Wait: time.Second}}
		s.pushJobs(3, "r", "row")
		r.start(s, withStage(&core.Stage{Recheck: func(_ context.Context, tickets []*core.Ticket) error {
			if time.Now().Before(back) {
				return errors.New("the store is down")
			}
			tickets[0].Cancel()
			return nil
		}}))
		s.pass(5 * time.Second)
		r.wantSizes(s, 2)
		s.wantOutcomes("r-0", core.OutcomeDiscarded)
	})
}

func TestBulkCallsKeepTheOrderOfAKey(t *testing.T) {
	for _, staged := range []bool{false, true} {
		t.Run(fmt.Sprint("staged ", staged), func(t *testing.T) {
			onBroker(t, shapes.Lanes(), func(s *fixture) {
				const jobs = 600
				var mu sync.Mutex
				next, busy := map[string]int{}, map[string]bool{}
				run := func(batch rows) {
					keys := map[string]bool{}
					mu.Lock()
					for _, job := range batch {
						key := job.Job.Meta.PartitionKey()
						if job.Payload.N != next[key] || (busy[key] && !keys[key]) {
							s.Errorf("job %s started when %d was next; its key was busy: %t", job.Job.ID, next[key], busy[key])
						}
						next[key], busy[key], keys[key] = job.Payload.N+1, true, true
					}
					mu.Unlock()
					time.Sleep(50 * time.Millisecond)
					mu.Lock()
					defer mu.Unlock()
					for key := range keys {
						busy[key] = false
					}
				}
				r := &bulkRig{BulkOptions: core.BulkOptions{Size: 40, Wait: 200 * time.Millisecond}}
				r.handle = func(_ context.Context, batch rows) error { run(batch); return nil }
				r.others = map[string]core.Handler{"plain": func(_ context.Context, job *core.Job) error {
					run(rows{{Job: job, Payload: row{50}}})
					return nil
				}}
				r.middleware = append(r.middleware, func(next core.Handler) core.Handler {
					return func(ctx context.Context, job *core.Job) error {
						time.Sleep(time.Duration(job.ID[len(job.ID)-1]%3) * time.Millisecond)
						return next(ctx, job)
					}
				})
				for i := range jobs {
					key, n, jobType := fmt.Sprint("k", i%3), i/3, "row"
					if n == 50 {
						jobType = "plain"
					}
					body := fmt.Sprintf(`{"jobId":"%s-%d","jobType":%q,"payload":{"N":%d},"meta":{"partitionKey":%q}}`, key, n, jobType, n, key)
					s.pub.Publish(s.Context(), []core.Message{{Body: []byte(body), Key: key}})
				}
				adjust := []func(*core.EngineConfig){func(cfg *core.EngineConfig) { cfg.Binding.Ordering = core.OrderingKey }}
				if staged {
					adjust = append(adjust, withStage(slowStage()))
				}
				e := r.start(s, adjust...)
				for range 10 {
					s.pass(137 * time.Millisecond)
					e.Pause()
					s.pass(300 * time.Microsecond)
					e.Resume()
				}
				s.pass(10 * time.Second)
				s.want("jobs left", s.m.Held(queue).Waiting(), 0)
				if calls := len(r.sizes()); calls > jobs/10 {
					s.Errorf("%d calls for %d jobs: %v", calls, jobs, r.sizes())
				}
			})
		})
	}
}

func TestInvalidBulkOptions(t *testing.T) {
	for _, options := range []core.BulkOptions{{Size: -1}, {Size: bounds.MaxBulkSize + 1}, {Wait: -1}, {Wait: time.Hour}} {
		if core.HandleBulk(core.NewRegistry(), "row", options, bulkWork(0)) == nil {
			t.Errorf("%+v is accepted", options)
		}
	}
}

func TestBulkCallHasTheLongestTimeLimitOfItsJobs(t *testing.T) {
	onBroker(t, drivertest.Republishing(), func(s *fixture) {
		s.push(withMeta("short", "row", `"timeoutMs":1000`), withMeta("long", "row", `"timeoutMs":5000`))
		r := &bulkRig{BulkOptions: core.BulkOptions{Size: 2}, handle: bulkWork(3 * time.Second)}
		r.start(s)
		s.pass(time.Minute)
		s.wantOutcomes("short", core.OutcomeSuccess)
	})
}

func TestBulkCallIsCancelledWithTheLastOfItsJobs(t *testing.T) {
	onBroker(t, drivertest.Republishing(), func(s *fixture) {
		s.pushJobs(2, "r", "row")
		var ended []bool
		r := &bulkRig{BulkOptions: core.BulkOptions{Size: 2}}
		r.handle = func(ctx context.Context, batch rows) error {
			for _, job := range batch {
				jobrun.Cancel(job.Context())
				time.Sleep(time.Millisecond)
				ended = append(ended, ctx.Err() != nil)
			}
			s.want("headers of the call", len(core.HeadersFrom(ctx)), 0)
			return nil
		}
		r.start(s)
		s.pass(time.Second)
		if !slices.Equal(ended, []bool{false, true}) {
			s.Errorf("the call had ended after each cancellation: %v", ended)
		}
	})
}

func TestJobsOfAKeyPassTheirMiddlewareInOrder(t *testing.T) {
	onBroker(t, shapes.Lanes(), func(s *fixture) {
		s.pushKeyed("k", "row", "slow", "quick")
		r := &bulkRig{BulkOptions: core.BulkOptions{Size: 2}}
		r.middleware = append(r.middleware, func(next core.Handler) core.Handler {
			return func(ctx context.Context, job *core.Job) error {
				if job.ID == "slow" {
					time.Sleep(time.Second) // longer than a call waits for it
				}
				return next(ctx, job)
			}
		})
		r.start(s, orderedByKey)
		s.pass(time.Minute)
		if fmt.Sprint(r.calls) != "[[slow quick]]" {
			s.Errorf("calls: %v", r.calls)
		}
	})
}
