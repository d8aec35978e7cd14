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
	"github.com/goconsumer/consumer/internal/base/wait"
	"github.com/goconsumer/consumer/internal/engineapi/eventkind"
	"github.com/goconsumer/consumer/internal/engineapi/jobrun"
	"github.com/goconsumer/consumer/internal/testenv/shapes"
)

func TestFailedSettlementIsRetriedWithoutRerunningTheHandler(t *testing.T) {
	onEveryBroker(t, func(s *fixture) {
		refused := errors.New("refused")
		s.m.Inject(drivertest.Fault{Op: drivertest.OpSettle, Times: 3, Err: refused})
		s.push(envelope("job", "job"))
		e := s.start(map[string]core.Handler{"job": succeed})
		s.pass(time.Millisecond)
		if st := e.Status(); st.Ready || !strings.Contains(st.Reason, "refused") {
			t.Errorf("status while nothing gets settled is %+v, want not ready with the reason", st)
		}
		s.want("messages at the broker meanwhile", s.m.Held(queue).Waiting(), 1)
		s.pass(5 * time.Second)
		s.wantOutcomes("job", core.OutcomeSuccess)
		s.want("handler runs", len(s.events(eventkind.Started)), 1)
		var tries []int
		for _, ev := range s.events(eventkind.SettleError) {
			tries = append(tries, ev.N)
			if !errors.Is(ev.Err, refused) {
				t.Errorf("settle error is %v", ev.Err)
			}
		}
		if !slices.Equal(tries, []int{1, 2, 3}) {
			t.Errorf("tries are %v, want 1, 2, 3", tries)
		}
		if st := e.Status(); !st.Ready {
			t.Errorf("status afterwards is %+v, want ready", st)
		}
	})
}

func TestReadinessRecoversWhenAnUnsettledJobIsLost(t *testing.T) {
	onEveryBroker(t, func(s *fixture) {
		s.m.Inject(drivertest.Fault{Op: drivertest.OpSettle, Times: 1, Err: errors.New("refused")})
		s.push(envelope("job", "job"))
		e := s.start(map[string]core.Handler{"job": succeed})
		s.pass(time.Millisecond)
		if e.Status().Ready {
			t.Error("it is ready while nothing gets settled")
		}
		e.Pause() // prevents a redelivery
		e.d.Expire()
		s.start(map[string]core.Handler{"job": succeed})
		s.pass(10 * time.Second)
		s.wantOutcomes("job", core.OutcomeSuccess)
		if st := e.Status(); !st.Ready {
			t.Errorf("status is %+v, want ready", st)
		}
	})
}

func TestFailedSettlementDoesNotBlockOthers(t *testing.T) {
	onEveryBroker(t, func(s *fixture) {
		bad := func(body []byte) bool { return strings.Contains(string(body), "bad-0") }
		s.m.Inject(drivertest.Fault{Op: drivertest.OpSettle, Match: bad, Err: errors.New("refused")})
		s.pushJobs(1, "bad", "job")
		s.pushJobs(10, "good", "job")
		e := s.start(map[string]core.Handler{"job": succeed})
		s.pass(time.Second)
		for i := range 10 {
			s.wantOutcomes(fmt.Sprintf("good-%d", i), core.OutcomeSuccess)
		}
		s.wantOutcomes("bad-0")
		s.want("messages left", s.m.Held(queue).Waiting(), 1)
		if st := e.Status(); !st.Ready && strings.Contains(st.Reason, "refused") && len(s.outcomes("good-9")) == 0 {
			t.Errorf("status is %+v although settlements succeed", st)
		}
	})
}

func TestLostReplyCreatesNoDuplicate(t *testing.T) {
	onEveryBroker(t, func(s *fixture) {
		s.m.Inject(drivertest.Fault{Op: drivertest.OpSettle, Times: 10, LoseReply: true})
		s.pushJobs(10, "job", "job")
		s.start(map[string]core.Handler{"job": func(_ context.Context, j *core.Job) error {
			if j.Attempt == 1 {
				return errBusy
			}
			return nil
		}})
		s.pass(10 * time.Second)
		for i := range 10 {
			got := s.outcomes(fmt.Sprintf("job-%d", i)) // a lost reply may come later than the next run
			slices.Sort(got)
			if !slices.Equal(got, []core.Outcome{core.OutcomeRequeued, core.OutcomeSuccess}) {
				t.Errorf("job-%d had outcomes %v, want one retry and one success", i, got)
			}
		}
		s.want("handler runs", len(s.events(eventkind.Started)), 20)
		s.want("messages left", s.m.Held(queue).Waiting(), 0)
	})
}

// sink is a DeadSink that can be made to fail.
type sink struct {
	mu      sync.Mutex
	refuse  int
	records []*core.DeadRecord
	look    func() // called before anything is stored
}

func (k *sink) Store(_ context.Context, records []*core.DeadRecord) []error {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.look != nil {
		k.look()
	}
	errs := make([]error, len(records))
	for i, r := range records {
		if k.refuse > 0 {
			k.refuse--
			errs[i] = errors.New("sink is away")
			continue
		}
		k.records = append(k.records, r)
	}
	return errs
}

func TestDeadSinkStoresBeforeTheAck(t *testing.T) {
	onEveryBroker(t, func(s *fixture) {
		s.pushJobs(3, "job", "job")
		deadSink := &sink{refuse: 2}
		deadSink.look = func() {
			if left := s.m.Held(queue).Waiting() + len(deadSink.records); left < 3 {
				t.Errorf("%d jobs are left while dead letters are being stored, want 3", left)
			}
		}
		s.start(map[string]core.Handler{"job": func(context.Context, *core.Job) error { return core.Fail(errBusy) }},
			func(c *core.EngineConfig) { c.DeadSink = deadSink })
		s.pass(5 * time.Second)
		s.want("records in the sink", len(deadSink.records), 3)
		held := s.m.Held(queue)
		s.want("messages left", held.Waiting(), 0)
		s.want("dead letters in the transport's queue", len(held.Dead), 0)
		for i := range 3 {
			s.wantOutcomes(fmt.Sprintf("job-%d", i), core.OutcomeDead)
		}
		s.want("handler runs", len(s.events(eventkind.Started)), 3)
	})
}

func TestResultOfALostDeliveryIsDroppedAndCounted(t *testing.T) {
	onEveryBroker(t, func(s *fixture) {
		s.push(envelope("job", "job"))
		causes := make(chan error, 2)
		first := true
		e := s.start(map[string]core.Handler{"job": func(ctx context.Context, _ *core.Job) error {
			if !first {
				return nil
			}
			first = false
			<-ctx.Done()
			causes <- context.Cause(ctx)
			return nil // it claims success all the same
		}})
		s.pass(time.Millisecond)
		e.d.Expire()
		s.pass(5 * time.Second)
		if cause := <-causes; !errors.Is(cause, jobrun.ErrLost) {
			t.Errorf("the handler's context ended with %v, want ErrLost", cause)
		}
		s.want("stale results", len(s.events(eventkind.Stale)), 1)
		s.wantOutcomes("job", core.OutcomeSuccess)
		s.want("handler runs", len(s.events(eventkind.Started)), 2)
		s.want("messages left", s.m.Held(queue).Waiting(), 0)
	})
}

// blockingSink is a DeadSink that blocks until its context is done.
type blockingSink struct{}

func (blockingSink) Store(ctx context.Context, records []*core.DeadRecord) []error {
	<-ctx.Done()
	errs := make([]error, len(records))
	for i := range errs {
		errs[i] = ctx.Err()
	}
	return errs
}

func TestShutdownCancelsABlockedDeadSink(t *testing.T) {
	onEveryBroker(t, func(s *fixture) {
		s.pushJobs(1, "job", "job")
		e := s.start(map[string]core.Handler{"job": func(context.Context, *core.Job) error { return core.Fail(errBusy) }},
			func(c *core.EngineConfig) { c.DeadSink = blockingSink{} })
		s.pass(time.Second)
		e.stop()
		s.pass(time.Minute)
		select {
		case <-e.ended:
		default:
			t.Error("the engine still runs a minute after its stop")
		}
		s.want("messages left", s.m.Held(queue).Waiting(), 1)
	})
}

// slowSink takes a second for each call, unless its context ends.
type slowSink struct{ stored atomic.Int64 }

func (s *slowSink) Store(ctx context.Context, records []*core.DeadRecord) []error {
	if !wait.Sleep(ctx, time.Second) {
		return slices.Repeat([]error{ctx.Err()}, len(records))
	}
	s.stored.Add(int64(len(records)))
	return nil
}

func TestADeadLetterIsStoredAfterTheShutdownTimeout(t *testing.T) {
	onEveryBroker(t, func(s *fixture) {
		const timeout = 10 * time.Second
		s.pushJobs(1, "dies", "dies")
		s.pushJobs(1, "outlasts", "outlasts")
		sink := &slowSink{}
		e := s.start(map[string]core.Handler{
			"dies": func(context.Context, *core.Job) error {
				time.Sleep(time.Second + timeout - time.Millisecond)
				return core.Fail(errBusy)
			},
			"outlasts": func(ctx context.Context, _ *core.Job) error {
				<-ctx.Done()
				return ctx.Err()
			},
		}, func(c *core.EngineConfig) {
			c.DeadSink = sink
			c.Binding.Concurrency = 2
			c.ShutdownTimeout = timeout
		})
		s.pass(time.Second)
		e.stop()
		s.pass(time.Minute)
		s.want("dead letters", int(sink.stored.Load()), 1)
		s.want("messages left", s.m.Held(queue).Waiting(), 1)
	})
}

func TestLostQueuedJobUnblocksItsOrderingKey(t *testing.T) {
	onBroker(t, shapes.Lanes(), func(s *fixture) {
		for _, id := range []string{"first", "second", "third"} {
			key := "b"
			if id == "first" {
				key = "a" // holds the only slot while the others wait for it
			}
			body := []byte(envelope(id, "job"))
			if errs := s.pub.Publish(s.Context(), []core.Message{{Body: body, ID: id, Type: "job", Key: key}}); errs != nil {
				t.Fatal(errs)
			}
		}
		e := s.start(map[string]core.Handler{"job": work(time.Second)}, func(c *core.EngineConfig) {
			c.Binding.Concurrency = 1
			c.Prefetch = 8
			c.Binding.Ordering = core.OrderingKey
		})
		s.pass(500 * time.Millisecond)
		e.d.Expire()
		s.pass(time.Minute)
		for _, id := range []string{"first", "second", "third"} {
			s.wantOutcomes(id, core.OutcomeSuccess)
		}
	})
}

func TestSlowSettlementBlocksOthersOnlyWithOneBatchInFlight(t *testing.T) {
	one, two := shapes.UpperBound(), shapes.UpperBound()
	one.Name, one.SettleBatches = "one batch", 1
	two.Name, two.SettleBatches = "two batches", 2
	onBrokers(t, []drivertest.Shape{one, two}, func(s *fixture) {
		var meanwhile []core.Outcome
		if s.m.Capabilities().SettleBatches > 1 {
			meanwhile = []core.Outcome{core.OutcomeSuccess}
		}
		slow := func(body []byte) bool { return strings.Contains(string(body), "slow") }
		s.m.Inject(drivertest.Fault{Op: drivertest.OpSettle, Match: slow, Stall: time.Minute})
		s.pushJobs(1, "slow", "job")
		s.start(map[string]core.Handler{"job": succeed})
		s.pass(time.Second)
		for i := range 3 { // one after the other, so that each is a batch
			s.pushJobs(1, fmt.Sprintf("quick%d", i), "job")
			s.pass(time.Second)
			s.wantOutcomes(fmt.Sprintf("quick%d-0", i), meanwhile...)
		}
		s.pass(time.Minute)
		s.wantOutcomes("slow-0", core.OutcomeSuccess)
		s.wantOutcomes("quick2-0", core.OutcomeSuccess)
	})
}

func TestConcurrentBatchesFinishJobsIndividually(t *testing.T) {
	onBroker(t, shapes.UpperBound(), func(s *fixture) {
		slow := func(body []byte) bool { return strings.Contains(string(body), "slow") }
		s.m.Inject(drivertest.Fault{Op: drivertest.OpSettle, Match: slow, Stall: time.Minute})
		s.pushJobs(1, "slow", "job")
		s.pushJobs(3, "quick", "job")
		release := make(chan struct{})
		s.start(map[string]core.Handler{"job": func(context.Context, *core.Job) error {
			<-release
			return nil
		}})
		s.pass(time.Second)
		close(release) // all four are decided at once
		s.pass(time.Second)
		for i := range 3 {
			s.wantOutcomes(fmt.Sprintf("quick-%d", i), core.OutcomeSuccess)
		}
		s.wantOutcomes("slow-0")
		s.pass(time.Minute)
		s.wantOutcomes("slow-0", core.OutcomeSuccess)
	})
}

func TestOversizedRetryIsDeadLettered(t *testing.T) {
	onEveryBroker(t, func(s *fixture) {
		s.m.Inject(drivertest.Fault{Op: drivertest.OpSettle, Times: 1, Err: core.ErrTooLarge})
		s.push(envelope("job", "job"))
		s.start(map[string]core.Handler{"job": func(context.Context, *core.Job) error { return errBusy }})
		s.pass(time.Second)
		s.wantOutcomes("job", core.OutcomeDead)
		if got := s.dead("job").Reason; got != jobrun.ReasonTooLarge {
			t.Errorf("reason is %s, want %s", got, jobrun.ReasonTooLarge)
		}
	})
}

func TestIgnoredPriorityIsCountedOncePerJob(t *testing.T) {
	onEveryBroker(t, func(s *fixture) {
		s.push(strings.Replace(envelope("urgent", "fails"), `"meta":{}`, `"meta":{"priority":"high"}`, 1), envelope("plain", "fails"))
		s.start(map[string]core.Handler{"fails": func(context.Context, *core.Job) error { return errors.New("no") }})
		s.pass(10 * time.Second)
		s.wantOutcomes("urgent", core.OutcomeRequeued, core.OutcomeRequeued, core.OutcomeDead)
		s.want("jobs with an ignored priority", len(s.events(eventkind.PriorityIgnored)), 1)
	})
}
