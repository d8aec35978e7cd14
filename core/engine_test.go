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
	"github.com/goconsumer/consumer/internal/testenv/shapes"
)

func TestInvalidEngineConfigIsNamed(t *testing.T) {
	t.Parallel()
	view, err := core.NewRegistry().View(nil)
	if err != nil {
		t.Fatal(err)
	}
	for want, spoil := range map[string]func(*core.EngineConfig){
		"needs a driver":   func(c *core.EngineConfig) { c.Driver = nil },
		"needs handlers":   func(c *core.EngineConfig) { c.Handlers = nil },
		"needs a queue":    func(c *core.EngineConfig) { c.Binding.Queue = "" },
		"xml":              func(c *core.EngineConfig) { c.Format = "xml" },
		"default job type": func(c *core.EngineConfig) { c.Format, c.DefaultJobType = core.FormatDelayQueue, "t" },
		"retry policy: ":   func(c *core.EngineConfig) { c.Retry.MaxAttempts = -1 },
		`retry policy of "t"`: func(c *core.EngineConfig) {
			c.RetryTypes = []core.RetryRule{{Pattern: "t", Policy: core.RetryPolicy{MaxAttempts: -1}}}
		},
	} {
		cfg := core.EngineConfig{Driver: drivertest.NewMemory(drivertest.Republishing()).Open(), Handlers: view, Binding: core.Binding{Queue: queue}}
		spoil(&cfg)
		_, err := core.NewEngine(cfg)
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want an error with %q", err, want)
		}
	}
}

// capabilitySource reports other capabilities, and a limit on its slots.
type capabilitySource struct {
	core.Source
	change   func(*core.Capabilities)
	maxSlots int
}

func (c capabilitySource) Capabilities() core.Capabilities {
	caps := c.Source.Capabilities()
	c.change(&caps)
	return caps
}

func (c capabilitySource) MaxSlots() int { return c.maxSlots }

func withCapabilities(maxSlots int, change func(*core.Capabilities)) func(*core.EngineConfig) {
	return wrapSource(func(source core.Source) core.Source {
		return capabilitySource{Source: source, change: change, maxSlots: maxSlots}
	})
}

func TestUnsupportedSettingsEndRunWithASetupError(t *testing.T) {
	onBroker(t, drivertest.Republishing(), func(s *fixture) {
		bare := withCapabilities(0, func(c *core.Capabilities) { *c = core.Capabilities{Delay: core.SupportNative} })
		for want, adjust := range map[string]func(*core.EngineConfig){
			"dead_letter.max_len": func(c *core.EngineConfig) { c.Binding.DeadLetters.MaxLen = 5 },
			"priority: levels":    func(c *core.EngineConfig) { c.Binding.Priority = core.PriorityLevels },
		} {
			e := s.start(succeeding, bare, adjust)
			s.pass(time.Second)
			err := e.drain()
			if setup, ok := errors.AsType[*core.SetupError](err); !ok || !strings.Contains(setup.Error(), want) {
				s.Errorf("got %v, want a setup error with %q", err, want)
			}
		}
	})
}

func TestSlotsAreLimitedByTheOrderingAndTheSource(t *testing.T) {
	onBroker(t, drivertest.Republishing(), func(s *fixture) {
		ordersQueue := func(c *core.Capabilities) { c.OrderQueue = core.SupportNative }
		plain := s.start(succeeding, withCapabilities(0, ordersQueue))
		limited := s.start(succeeding, withCapabilities(3, ordersQueue))
		ordered := s.start(succeeding, withCapabilities(0, ordersQueue), func(c *core.EngineConfig) { c.Binding.Ordering = core.OrderingQueue })
		s.pass(time.Second)
		s.want("slots without a limit", plain.Slots(), 4)
		s.want("slots with a limit", limited.Slots(), 3)
		s.want("slots with one order", ordered.Slots(), 1)
	})
}

func TestStatusIsAnnouncedOncePerChange(t *testing.T) {
	onBroker(t, drivertest.Republishing(), func(s *fixture) {
		e := s.start(succeeding)
		s.pass(time.Second)
		e.Resume()
		e.Pause()
		e.Pause()
		e.Resume()
		var got []string
		for _, ev := range s.events(eventkind.Status) {
			got = append(got, fmt.Sprint(ev.Status.Ready, " ", ev.Status.Paused))
			if ev.Time.IsZero() || ev.Queue != queue {
				s.Errorf("an event has time %v and queue %q", ev.Time, ev.Queue)
			}
		}
		if strings.Join(got, ", ") != "true false, true true, true false" {
			s.Errorf("ready and paused: %q", got)
		}
	})
}

func TestFailingReceiveIsRetriedAfterABackoffThatSuccessResets(t *testing.T) {
	onBroker(t, drivertest.Republishing(), func(s *fixture) {
		s.m.Inject(drivertest.Fault{Op: drivertest.OpReceive, Times: 8, Err: errBusy})
		s.pushJobs(1, "first", "t")
		e := s.start(succeeding, slots(1))
		s.pass(time.Second)
		s.wantStarts()
		if !strings.HasPrefix(e.Status().Reason, "cannot fetch from orders: ") {
			s.Errorf("status: %+v", e.Status())
		}
		s.pass(time.Minute)
		e.d.Cut()
		s.pushJobs(1, "second", "t")
		s.pass(50 * time.Millisecond)
		s.wantStarts("first-0", "second-0")
	})
}

func TestEngineIsReadyAgainWhenAnEmptyQueueIsBack(t *testing.T) {
	onBroker(t, drivertest.Republishing(), func(s *fixture) {
		e := s.start(succeeding)
		s.pass(time.Second)
		e.d.Cut()
		s.pass(time.Second)
		if !e.Status().Ready {
			s.Errorf("status: %+v", e.Status())
		}
	})
}

// yieldingSource counts the calls of Yield.
type yieldingSource struct {
	core.Source
	yields chan struct{}
}

func (y yieldingSource) Yield() { y.yields <- struct{}{} }

func TestPausedEngineMakesAPushSourceYield(t *testing.T) {
	onBroker(t, drivertest.Republishing(), func(s *fixture) {
		yields := make(chan struct{}, 100)
		e := s.start(succeeding, wrapSource(func(source core.Source) core.Source { return yieldingSource{source, yields} }))
		s.pass(time.Second)
		s.want("yields while running", len(yields), 0)
		e.Pause()
		s.pass(time.Second)
		s.want("yields while paused", min(len(yields), 1), 1)
	})
}

func (y yieldingSource) ReturnPrefetched() { y.Yield() }

func TestOnlyALongSuspectMakesAPushSourceReturnItsPrefetch(t *testing.T) {
	onBroker(t, drivertest.Republishing(), func(s *fixture) {
		yields := make(chan struct{}, 100)
		handlers := map[string]core.Handler{"short": work(100 * time.Millisecond), "long": work(time.Minute)}
		s.start(handlers, wrapSource(func(source core.Source) core.Source { return yieldingSource{source, yields} }))
		s.push(`{"jobType":"short","meta":{"crashes":1}}`)
		s.pass(time.Minute)
		s.want("returns for a short suspect", len(yields), 0)
		s.push(`{"jobType":"long","meta":{"crashes":1}}`)
		s.pass(2 * time.Second)
		s.want("returns for a long suspect", min(len(yields), 1), 1)
	})
}

func TestLeasesOfRunningJobsAreRenewed(t *testing.T) {
	onBroker(t, shapes.Leased(), func(s *fixture) {
		s.m.Inject(drivertest.Fault{Op: drivertest.OpExtend, Times: 1, Err: errBusy})
		s.start(map[string]core.Handler{"t": work(time.Minute)})
		s.pass(10 * time.Second) // an idle engine renews nothing
		s.pushJobs(1, "j", "t")
		s.pass(2 * time.Minute)
		s.wantStarts("j-0")
		s.wantOutcomes("j-0", core.OutcomeSuccess)
		s.want("warnings", s.logs("lease.extend"), 1)
	})
}

func TestLongestRunningListsTheOldestJobsFirst(t *testing.T) {
	onBroker(t, drivertest.Republishing(), func(s *fixture) {
		e := s.start(map[string]core.Handler{"t": work(time.Minute)})
		for _, id := range []string{"a", "b", "c"} {
			s.push(envelope(id, "t"))
			s.pass(time.Second)
		}
		jobs := e.LongestRunning(2)
		if len(jobs) != 2 || jobs[0].ID != "a" || jobs[1].ID != "b" || time.Since(jobs[0].Started) != 3*time.Second {
			s.Errorf("got %+v", jobs)
		}
	})
}

func TestHandlerContextDescribesItsJob(t *testing.T) {
	type key struct{}
	onBroker(t, drivertest.Republishing(), func(s *fixture) {
		publisher := &core.Publisher{}
		var got string
		handler := func(ctx context.Context, job *core.Job) error {
			_, hasDeadline := ctx.Deadline()
			got = fmt.Sprint(core.JobFrom(ctx) == job, core.DeliveredJob(ctx).ID, jobrun.AttemptLimit(ctx, job.Type, job.MaxAttempts), core.PublisherFrom(ctx) == publisher,
				core.Stopping(ctx) != nil, jobrun.Extend(ctx, time.Hour), hasDeadline, len(core.HeadersFrom(ctx)), ctx.Value(key{}))
			return nil
		}
		middleware := func(next core.Handler) core.Handler {
			return func(ctx context.Context, job *core.Job) error {
				return next(context.WithValue(ctx, key{}, ctx.Value(key{}).(string)+" and middleware"), job)
			}
		}
		finished := 0
		s.pushJobs(1, "j", "t")
		s.start(map[string]core.Handler{"t": handler}, func(c *core.EngineConfig) { c.Publisher = publisher }, extend(core.Extension{
			Context:    func(ctx context.Context) context.Context { return context.WithValue(ctx, key{}, "extension") },
			Middleware: middleware,
			Listener: func(ev *core.Event) {
				if ev.Kind == eventkind.Finished {
					finished++
				}
			},
		}))
		s.pass(time.Second)
		want := fmt.Sprint(true, "j-0", 3, true, true, false, false, 0, "extension and middleware")
		if got != want || finished != 1 {
			s.Errorf("the handler saw %q, want %q; the listener saw %d outcomes", got, want, finished)
		}
	})
}

func TestContextFunctionsAreHarmlessOutsideAHandler(t *testing.T) {
	t.Parallel()
	ctx := t.Context()
	jobrun.Cancel(ctx)
	jobrun.SuspendTimeout(ctx)()
	isNil := core.JobFrom(ctx) == nil && core.DeliveredJob(ctx) == nil && core.HeadersFrom(ctx) == nil &&
		core.PublisherFrom(ctx) == nil && core.Stopping(ctx) == nil
	if !isNil || jobrun.Extend(ctx, time.Hour) || jobrun.RestartTimeout(ctx) || jobrun.AttemptLimit(ctx, "a", 7) != 7 {
		t.Error("a function found a job")
	}
}

func TestHandlerCanRequeueItsJobOnlyDuringAShutdown(t *testing.T) {
	onBroker(t, drivertest.Republishing(), func(s *fixture) {
		s.push(envelope("early", "early"), envelope("polite", "polite"))
		e := s.start(map[string]core.Handler{
			"early": func(context.Context, *core.Job) error { return core.ErrStopping },
			"polite": func(ctx context.Context, _ *core.Job) error {
				<-core.Stopping(ctx)
				return core.ErrStopping
			},
		})
		s.pass(time.Second)
		if err := e.drain(); err != nil {
			s.Fatal(err)
		}
		s.wantLast("early", core.OutcomeDead)
		s.wantOutcomes("polite", core.OutcomeReleased)
	})
}

func TestHandlerThatReportsAnUnknownTypeCountsAsUnregistered(t *testing.T) {
	onBroker(t, drivertest.Republishing(), func(s *fixture) {
		s.pushJobs(1, "j", "t")
		s.start(map[string]core.Handler{"t": func(context.Context, *core.Job) error { return jobrun.ErrUnregistered }})
		s.pass(time.Second)
		if s.dead("j-0").Reason != jobrun.ReasonUnregistered {
			s.Errorf("reason %q", s.dead("j-0").Reason)
		}
	})
}

func TestSuspendedTimeLimitStartsAgain(t *testing.T) {
	onBroker(t, drivertest.Republishing(), func(s *fixture) {
		var leaked context.Context
		var left time.Duration
		s.pushJobs(1, "j", "t")
		s.start(map[string]core.Handler{"t": func(ctx context.Context, _ *core.Job) error {
			resume := jobrun.SuspendTimeout(ctx)
			time.Sleep(time.Minute)
			resume()
			deadline, _ := ctx.Deadline()
			leaked, left = ctx, time.Until(deadline)
			return ctx.Err()
		}}, func(c *core.EngineConfig) { c.Timeout = time.Second })
		s.pass(2 * time.Minute)
		s.wantOutcomes("j-0", core.OutcomeSuccess)
		if left != time.Second || jobrun.Extend(leaked, time.Hour) {
			s.Errorf("%s was left after resume, or the limit of a finished job was extended", left)
		}
	})
}

func TestRequeuedJobTakesTheLaterJobsOfItsKeyAlong(t *testing.T) {
	onBroker(t, shapes.Lanes(), func(s *fixture) {
		s.pushKeyed("k", "t", "a", "b", "c")
		errs := s.pub.Publish(s.Context(), []core.Message{{Key: "k2", Body: []byte(withMeta("suspect", "t", `"crashes":1`))}})
		if errs != nil {
			s.Fatal(errs)
		}
		s.start(succeeding, orderedByKey, slots(8))
		s.pass(time.Minute)
		var ordered []string
		for _, ev := range s.events(eventkind.Started) {
			if ev.Job.ID != "suspect" {
				ordered = append(ordered, ev.Job.ID)
			}
		}
		if fmt.Sprint(ordered) != "[a b c]" {
			s.Errorf("the jobs of one key started as %v", ordered)
		}
	})
}

func TestNothingIsFetchedWhileOrderedJobsReturnToTheBroker(t *testing.T) {
	onBroker(t, shapes.Lanes(), func(s *fixture) {
		s.pushKeyed("k", "slow", "a", "b")
		e := s.start(map[string]core.Handler{"slow": work(time.Second)}, orderedByKey)
		s.pass(100 * time.Millisecond)
		s.m.Inject(drivertest.Fault{Op: drivertest.OpSettle, Times: 1, Stall: 5 * time.Second})
		e.Pause()
		s.pass(100 * time.Millisecond)
		s.pushKeyed("k", "slow", "c")
		e.Resume()
		s.pass(time.Minute)
		s.wantStarts("a", "b", "c")
	})
}

func TestPartitionKeyOfTheEnvelopeOrdersJobsWithoutAMessageKey(t *testing.T) {
	onBroker(t, drivertest.Republishing(), func(s *fixture) {
		s.push(withMeta("a", "t", `"partitionKey":"k"`), withMeta("b", "t", `"partitionKey":"k"`), envelope("c", "t"), envelope("d", "t"))
		e := s.start(map[string]core.Handler{"t": work(time.Second)}, orderedByKey,
			withCapabilities(0, func(c *core.Capabilities) { c.OrderKey = core.SupportNative }))
		s.pass(time.Millisecond)
		s.want("running", e.Running(), 3)
	})
}

func TestFullLaneIsPausedAndResumed(t *testing.T) {
	onBroker(t, shapes.Lanes(), func(s *fixture) {
		for i := range 30 {
			s.pushKeyed("k", "t", fmt.Sprint(i))
		}
		e := s.start(map[string]core.Handler{"t": work(time.Second)}, slots(1))
		s.pass(time.Millisecond)
		s.want("jobs in memory", e.Held(), 2)
		s.pass(time.Minute)
		s.want("finished", int(e.Finished()), 30)
	})
}

func TestShutdownDuringABatchCheckStartsNothing(t *testing.T) {
	onBroker(t, drivertest.Republishing(), func(s *fixture) {
		s.pushJobs(1, "j", "t")
		e := s.start(succeeding, extend(core.Extension{Check: func(ctx context.Context, _ []*core.Job) []error {
			<-ctx.Done()
			return nil
		}}))
		s.pass(time.Second)
		if err := e.drain(); err != nil {
			s.Fatal(err)
		}
		s.wantStarts()
	})
}

func TestFinishedEventOfARetryNamesTheNextAttempt(t *testing.T) {
	onBroker(t, drivertest.Republishing(), func(s *fixture) {
		s.pushJobs(1, "j", "t")
		s.start(map[string]core.Handler{"t": func(context.Context, *core.Job) error { return errBusy }}, extend(core.Extension{}))
		s.pass(time.Second)
		var next []int
		for _, ev := range s.events(eventkind.Finished) {
			next = append(next, ev.Next)
		}
		if fmt.Sprint(next) != "[2 3 0]" {
			s.Errorf("next attempts: %v", next)
		}
		s.want("panics of the extension without a check", s.logs("check.panic"), 0)
	})
}
