package track

import (
	"context"
	"errors"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/core/drivertest"
	"github.com/goconsumer/consumer/internal/base/wait"
	"github.com/goconsumer/consumer/internal/engineapi/jobrun"
	"github.com/goconsumer/consumer/internal/recordstore"
	"github.com/goconsumer/consumer/internal/shared/jobrecord"
	"github.com/goconsumer/consumer/internal/state/storehealth"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/tracking"
)

// system is a client and a worker with separate trackers, on the virtual clock.
type system struct {
	*fixture
	host      *fixture
	latency   atomic.Int64 // of the worker's store calls
	down      atomic.Bool  // they fail
	broker    *drivertest.Memory
	publisher *core.Publisher
	calls     atomic.Int64
}

// bulkWait is how long a batch of the type bulk fills.
const bulkWait = 5100 * time.Millisecond

// withSystem runs handler for the type t. The extensions follow that of tracking.
func withSystem(t *testing.T, options tracking.Options, handler core.Handler, test func(*testing.T, *system), extensions ...core.Extension) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := &system{broker: drivertest.NewMemory(drivertest.Shapes()[0])}
		store := tracking.NewMemoryStore()
		s.fixture, s.host = newFixture(t, store, options), newFixture(t, recordstore.Intercept(store, s.link), options)
		binding := core.Binding{Process: "p", Queue: "q", Concurrency: 4}
		port, err := s.broker.Open().OpenPublisher(s.ctx, binding)
		testenv.Must(t, err)
		s.publisher = core.NewPublisher(port, core.PublisherConfig{Extensions: []core.Extension{s.Extension("p")}})
		registry := core.NewRegistry()
		testenv.Must(t, registry.Handle("t", func(ctx context.Context, job *core.Job) error {
			s.calls.Add(1)
			return handler(ctx, job)
		}))
		testenv.Must(t, core.HandleBulk(registry, "bulk", core.BulkOptions{Size: 4, Wait: bulkWait}, func(_ context.Context, jobs []core.BulkJob[any]) error {
			s.calls.Add(int64(len(jobs)))
			return nil
		}))
		view, err := registry.View(nil)
		testenv.Must(t, err)
		engine, err := core.NewEngine(core.EngineConfig{
			Driver: s.broker.Open(), Binding: binding, Handlers: view, Timeout: time.Minute,
			Extensions: append([]core.Extension{s.host.Extension("p")}, extensions...),
		})
		testenv.Must(t, err)
		stopped := make(chan error)
		go func() { stopped <- engine.Run(s.ctx) }()
		t.Cleanup(func() { testenv.Must(t, <-stopped) })
		test(t, s)
	})
}

// link is the worker's connection to the store.
func (s *system) link(ctx context.Context, call func() error) error {
	if !wait.Sleep(ctx, time.Duration(s.latency.Load())) {
		return ctx.Err()
	}
	if s.down.Load() {
		return errDown
	}
	return call()
}

var errDown = errors.New("the store is down")

func (s *system) publish(id string, delay time.Duration, meta map[string]any) {
	job := newJob(id, "t", `{"n":1}`)
	for key, value := range meta {
		testenv.Must(s.t, job.Meta.Set(key, value))
	}
	testenv.Must(s.t, s.publisher.PublishAfter(s.ctx, job, delay))
}

// after advances the clock and checks the job's state.
func (s *system) after(d time.Duration, id string, want tracking.State) tracking.Job {
	s.t.Helper()
	time.Sleep(d)
	job := s.get(id)
	equal(s.t, "state", job.State, want)
	return job
}

func (s *system) republish(ctx context.Context, _ tracking.Job, job *core.Job) error {
	return s.publisher.Publish(ctx, job)
}

func answer(ctx context.Context, _ *core.Job) error {
	jobrun.ReportResult(ctx, []byte("42"))
	return nil
}

func block(ctx context.Context, _ *core.Job) error {
	<-ctx.Done()
	return ctx.Err()
}

func TestLifeCycleWithDelayBackoffProgressLogAndResult(t *testing.T) {
	withSystem(t, tracking.Options{}, func(ctx context.Context, job *core.Job) error {
		if job.Attempt == 1 {
			return errors.New("not yet")
		}
		tracking.Progress(ctx, 1, 4, map[string]int{"page": 1})
		tracking.Log(ctx, "attempt %d", job.Attempt)
		tracking.Log(ctx, "sent")
		time.Sleep(3 * jobrecord.ActiveLease)
		return answer(ctx, job)
	}, func(t *testing.T, s *system) {
		events := s.subscribe(tracking.EventFilter{JobID: "j"})
		s.publish("j", 10100*time.Millisecond, map[string]any{"backoff": map[string]any{"type": "fixed", "delay": 10_000}})
		equal(t, "payload", string(s.after(0, "j", tracking.StateDelayed).Payload), `{"n":1}`)
		equal(t, "error", s.after(11*time.Second, "j", tracking.StateFailed).Error, "not yet")
		equal(t, "progress", s.after(40*time.Second, "j", tracking.StateActive).Progress, tracking.JobProgress{Done: 1, Total: 4, Percent: 25, Data: []byte(`{"page":1}`)})
		job, err := s.Wait(s.ctx, "j")
		testenv.Must(t, err)
		equal(t, "result", string(job.Result), "42")
		equal(t, "duration", job.Attempts[1].Duration(), 3*jobrecord.ActiveLease)
		equal(t, "log", s.logTexts("j"), []string{"attempt 2", "sent"})
		s.expect(events, tracking.EventEnqueue, tracking.EventPromotion, tracking.EventStart, tracking.EventFailedAttempt,
			tracking.EventPromotion, tracking.EventStart, tracking.EventProgress, tracking.EventLog, tracking.EventComplete)
		wantError(t, s.Cancel(s.ctx, "j"), tracking.ErrWrongState)
		wantError(t, s.AddLog(s.ctx, "j", "late"), tracking.ErrWrongState)
	})
}

func TestCancelStopsARunningHandlerOnAnotherHost(t *testing.T) {
	withSystem(t, tracking.Options{}, block, func(t *testing.T, s *system) {
		s.publish("j", 0, nil)
		s.after(time.Second, "j", tracking.StateActive)
		testenv.Must(t, s.Cancel(s.ctx, "j"))
		equal(t, "reason", s.after(time.Second, "j", tracking.StateDiscarded).Reason, jobrun.ReasonCancelled)
		testenv.Must(t, s.Cancel(s.ctx, "j"))
		_, err := s.Wait(s.ctx, "j")
		wantError(t, err, tracking.ErrFailed)
		wantError(t, s.Cancel(s.ctx, "unknown"), tracking.ErrNotFound)
		_, err = s.Wait(s.ctx, "unknown")
		wantError(t, err, tracking.ErrNotFound)
	})
}

func TestCancelOutlivesRetentionAndSparesALaterJobWithTheSameID(t *testing.T) {
	withSystem(t, tracking.Options{Retention: 5 * time.Second}, answer, func(t *testing.T, s *system) {
		s.publish("removed", time.Minute, nil)
		testenv.Must(t, s.Remove(s.ctx, "removed"))
		s.publish("j", time.Minute, nil)
		testenv.Must(t, s.Cancel(s.ctx, "j"))
		s.publish("j", time.Second, nil)
		s.after(2*time.Second, "j", tracking.StateComplete)
		time.Sleep(2*time.Minute + jobrecord.RedeliveryWindow)
		equal(t, "handler calls", s.calls.Load(), 1)
		left, err := s.store.load(s.ctx, []string{"j", "removed"})
		testenv.Must(t, err)
		equal(t, "records", len(left), 0)
	})
}

func TestRepublishRunsADelayedJobOnce(t *testing.T) {
	withSystem(t, tracking.Options{}, answer, func(t *testing.T, s *system) {
		s.publish("j", time.Minute, nil)
		refused := errors.New("broker is down")
		wantError(t, s.Republish(s.ctx, "j", func(ctx context.Context, _ tracking.Job, _ *core.Job) error {
			wantError(t, s.host.Republish(ctx, "j", s.republish), tracking.ErrWrongState)
			return refused
		}), refused)
		s.after(time.Second, "j", tracking.StateDelayed)
		testenv.Must(t, s.Republish(s.ctx, "j", s.republish))
		s.after(time.Second, "j", tracking.StateComplete)
		s.after(2*time.Minute, "j", tracking.StateComplete)
		equal(t, "handler calls", s.calls.Load(), 1)
	})
}

// interleavedStore calls beforeLoad once, before the next load.
type interleavedStore struct {
	recordstore.Backend
	beforeLoad func()
}

func (s *interleavedStore) Load(ctx context.Context, keys []string) (recordstore.Loaded, error) {
	if hook := s.beforeLoad; hook != nil {
		s.beforeLoad = nil
		hook()
	}
	return s.Backend.Load(ctx, keys)
}

func TestRepublishDoesNotReplaceAJobWithALaterOneOfItsID(t *testing.T) {
	store := &interleavedStore{Backend: tracking.NewMemoryStore()}
	f := newFixture(t, entryStore{store}, tracking.Options{})
	publish := func(payload string) {
		confirm := func(context.Context, []core.Outgoing) []error { return nil }
		f.Extension("p").Publish(confirm)(f.ctx, []core.Outgoing{{Job: newJob("j", "t", payload), Delay: time.Hour}})
	}
	publish(`["first"]`)
	store.beforeLoad = func() { publish(`["second"]`) }
	wantError(t, f.Republish(f.ctx, "j", func(_ context.Context, _ tracking.Job, next *core.Job) error {
		t.Errorf("the first job was replaced with %s", next.Payload)
		return nil
	}), tracking.ErrWrongState)
	markers, err := f.store.markers(f.ctx, []string{"j"})
	testenv.Must(t, err)
	equal(t, "cancellations", len(markers), 0)
}

func TestProgressByIDRestartsTheTimeLimit(t *testing.T) {
	withSystem(t, tracking.Options{}, block, func(t *testing.T, s *system) {
		s.publish("j", 0, map[string]any{"timeoutMs": 3000})
		for i := range int64(5) {
			equal(t, "attempt", s.after(2*time.Second, "j", tracking.StateActive).Attempt, 1)
			testenv.Must(t, s.SetProgress(s.ctx, "j", i, 5, nil))
		}
		time.Sleep(4 * time.Second)
		equal(t, "error", s.get("j").Attempts[0].Error, "timed out after 3s")
	})
}

func TestRemoveOnCompleteStillAnswersWait(t *testing.T) {
	withSystem(t, tracking.Options{}, answer, func(t *testing.T, s *system) {
		s.publish("j", 0, map[string]any{"removeOnComplete": true})
		job, err := s.Wait(s.ctx, "j")
		testenv.Must(t, err)
		equal(t, "result", string(job.Result), "42")
		_, err = s.Get(s.ctx, "j")
		wantError(t, err, tracking.ErrNotFound)
	})
}

func TestJobsFromOtherProducersAreRecordedAtDelivery(t *testing.T) {
	withSystem(t, tracking.Options{}, answer, func(t *testing.T, s *system) {
		s.broker.Push("q", []byte(`{"jobId":"known","jobType":"t"}`))
		s.broker.Push("q", []byte(`{"jobId":"unknown","jobType":"other"}`))
		s.after(time.Second, "known", tracking.StateComplete)
		equal(t, "reason", s.after(0, "unknown", tracking.StateDelayed).Reason, jobrun.ReasonUnregistered)
	})
}

func TestOmittedPayloadsAndLargeResultsStayOutOfTheStore(t *testing.T) {
	withSystem(t, tracking.Options{OmitPayloads: true, MaxValueSize: 100}, func(ctx context.Context, _ *core.Job) error {
		jobrun.ReportResult(ctx, []byte(strconv.Quote(strings.Repeat("x", 100))))
		return nil
	}, func(t *testing.T, s *system) {
		s.publish("j", 0, nil)
		job := s.after(time.Second, "j", tracking.StateComplete)
		equal(t, "stored bytes", len(job.Payload)+len(job.Result), 0)
		stored, err := s.store.loadKey(s.ctx, "j")
		testenv.Must(t, err)
		equal(t, "payload in the envelope", strings.Contains(string(stored.Envelope), `"n"`), false)
		equal(t, "log", s.logTexts("j"), []string{"result not stored: it has 102 bytes, tracking.max_value_size is 100"})
		equal(t, "reason", job.Reason, jobrecord.ReasonResultNotStored)
		equal(t, "error", job.Error, s.logTexts("j")[0])
		wantError(t, s.Republish(s.ctx, "j", s.republish), tracking.ErrWrongState)
	})
}

func TestSilentStoreHoldsUpJobsOnlyForAWhile(t *testing.T) {
	const jobs = 800 // more than the buffer holds
	payload := `["` + strings.Repeat("x", 60_000) + `"]`
	withSystem(t, tracking.Options{OnOutage: tracking.OutageRun}, answer, func(t *testing.T, s *system) {
		s.latency.Store(int64(time.Hour))
		for i := range jobs {
			s.broker.Push("q", newJob(strconv.Itoa(i), "t", payload).Append(nil))
		}
		time.Sleep(outageWait - time.Millisecond)
		equal(t, "handler calls before the outage", s.calls.Load(), 0)
		time.Sleep(2 * storehealth.Patience)
		equal(t, "handler calls", s.calls.Load(), jobs)
		equal(t, "dropped updates", s.host.Dropped() > 0, true)
		s.latency.Store(0)
		s.after(5*time.Second, "0", tracking.StateComplete)
		equal(t, "healthy", s.host.Healthy(), true)
	})
}

func TestAJobThatEndsDuringASlowWriteNeedsOneWrite(t *testing.T) {
	work := map[string]time.Duration{"first": writeDelay * 3 / 4, "later": writeDelay * 5 / 4}
	// This lets the write loop go first when the slow write ends.
	pause := core.Extension{Stage: &core.Stage{Commit: func(context.Context, []*core.Ticket) error {
		time.Sleep(writeDelay / 8)
		return nil
	}}}
	withSystem(t, tracking.Options{}, func(_ context.Context, job *core.Job) error {
		time.Sleep(work[job.ID])
		return nil
	}, func(t *testing.T, s *system) {
		// The write loop sleeps for this job, so the next two age together.
		s.broker.Push("q", newJob("quick", "t", "{}").Append(nil))
		time.Sleep(writeDelay / 2)
		for id := range work {
			s.broker.Push("q", newJob(id, "t", "{}").Append(nil))
		}
		synctest.Wait()
		equal(t, "started jobs", s.calls.Load(), 3)
		s.latency.Store(int64(8 * writeDelay))
		s.after(5*time.Second, "later", tracking.StateComplete)
		s.host.Recorder.mu.Lock()
		defer s.host.Recorder.mu.Unlock()
		equal(t, "updates written", s.host.buffer.written, 3)
	}, pause)
}

func TestTheStartOfAnEndedJobWaitsOnlyBrieflyForItsOutcome(t *testing.T) {
	const engineLag = 200 * time.Millisecond // see startLag
	cases := map[time.Duration]tracking.State{briefMergeDelay - writeDelay: tracking.StateComplete, mergeDelay: tracking.StateActive}
	for commitTime, want := range cases {
		t.Run(commitTime.String(), func(t *testing.T) {
			slowCommit := core.Extension{Stage: &core.Stage{Commit: func(context.Context, []*core.Ticket) error {
				time.Sleep(commitTime)
				return nil
			}}}
			withSystem(t, tracking.Options{}, func(context.Context, *core.Job) error { return nil }, func(t *testing.T, s *system) {
				s.broker.Push("q", newJob("j", "t", "{}").Append(nil))
				s.after(startLag-engineLag, "j", want)
				s.host.Recorder.mu.Lock()
				defer s.host.Recorder.mu.Unlock()
				equal(t, "updates written", s.host.buffer.written, 1)
			}, slowCommit)
		})
	}
}
