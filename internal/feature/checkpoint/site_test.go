package checkpoint

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/core/drivertest"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/engineapi/jobrun"
	"github.com/goconsumer/consumer/internal/feature/addresses"
	"github.com/goconsumer/consumer/internal/feature/fleet"
	"github.com/goconsumer/consumer/internal/feature/idempotency"
	"github.com/goconsumer/consumer/internal/feature/reconcile"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/state"
	"github.com/goconsumer/consumer/internal/testenv/sim"
)

// stepTime is the time of one step of a site's jobs.
const stepTime = 10 * time.Millisecond

const siteConfig = `
transports: {broker: {url: 'memory://broker'}}
state: {store: memory}
processes: {p: {transport: broker, queue: p, concurrency: 100}}
`

// site runs jobs whose payload is [steps]. They save after each step.
type site struct {
	*sim.World
	broker *drivertest.Memory
	client *sim.Service
	// waits makes each save wait for the store.
	waits bool
	// failsAt is the step before which a first attempt fails. 0 means none.
	failsAt int
	// stalls makes a handler wait for the end of its context before its next step.
	stalls atomic.Bool

	mu     sync.Mutex
	starts []int // the first step of each run
	steps  int
	ended  int
}

func onSite(t *testing.T, test func(*testing.T, *site)) {
	t.Parallel()
	sim.RunOnEitherStore(t, func(t *testing.T, w *sim.World) {
		sim.SkipToPresent()
		w.Config = siteConfig
		w.Features = []sim.Feature{sim.With(New)}
		s := &site{World: w, broker: w.AddBroker("broker", drivertest.Republishing())}
		s.client = w.OpenForTest(sim.Program{Role: host.RoleClient})
		test(t, s)
	})
}

// worker is a host with its own connections.
type worker struct {
	*sim.Host
	driver sim.Driver
	store  *sim.Store
}

func (s *site) work() worker {
	registry := core.NewRegistry()
	err := errors.Join(registry.Handle("long", s.handle), registry.Handle("plain", func(context.Context, *core.Job) error { return nil }))
	if err != nil {
		s.T.Fatal(err)
	}
	w := worker{driver: sim.Connect(s.broker), store: s.State.Connect()}
	w.Host = s.Start(sim.Program{Registry: registry, Drivers: map[string]core.Driver{"broker": w.driver}, State: w.store})
	return w
}

// kill cuts the worker off from the broker and the store.
func (w worker) kill() {
	w.store.Down.Store(true)
	w.driver.Crash()
	w.Shutdown()
	w.Manager().Abort()
}

func (s *site) handle(ctx context.Context, job *core.Job) error {
	value, err := jobrun.LoadCheckpoint(ctx)
	if err != nil {
		return err
	}
	first, _ := strconv.Atoi(string(value))
	steps, _ := strconv.Atoi(string(job.Payload[1 : len(job.Payload)-1]))
	s.count(func() { s.starts = append(s.starts, first) })
	for step := first; step < steps; step++ {
		if step > 0 && step == s.failsAt && job.Attempt == 1 {
			return errors.New("fails once")
		}
		if s.stalls.Load() {
			<-ctx.Done()
			return ctx.Err()
		}
		time.Sleep(stepTime)
		s.count(func() { s.steps++ })
		err = jobrun.SaveCheckpoint(ctx, []byte(strconv.Itoa(step+1)))
		if s.waits {
			err = jobrun.AwaitCheckpoint(ctx, err)
		}
		if err != nil {
			return err
		}
	}
	s.count(func() { s.ended++ })
	return nil
}

func (s *site) count(change func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	change()
}

func (s *site) stepsDone() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.steps
}

func (s *site) runsStarted() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.starts)
}

func (s *site) publish(id, jobType string, steps int) *core.Job {
	s.T.Helper()
	job := &core.Job{ID: id, Type: jobType, Payload: fmt.Appendf(nil, "[%d]", steps)}
	err := errors.Join(s.client.Publishers.Publish(s.T.Context(), "p", []core.Outgoing{{Job: job}})...)
	if err != nil {
		s.T.Fatal(err)
	}
	return job
}

// running returns the one job that is in flight.
func (s *site) running() *core.Job {
	s.T.Helper()
	job, err := core.Decode(s.broker.Held("p").InFlight[0])
	if err != nil {
		s.T.Fatal(err)
	}
	return job
}

func (s *site) stored(job *core.Job) string {
	value, _ := sim.Part[*Feature](s.client).Stored(s.T.Context(), "p", job)
	return string(value)
}

func TestCrashRepeatsAboutASecondOfWork(t *testing.T) {
	onSite(t, func(t *testing.T, s *site) {
		const steps, kills = 10000, 5
		s.publish("job", "long", steps)
		for range kills {
			w := s.work()
			sim.Advance(7777 * time.Millisecond)
			w.kill()
		}
		s.work()
		sim.Advance(3 * time.Minute)
		repeated := time.Duration(s.stepsDone()-steps) * stepTime
		if s.ended != 1 || repeated < 0 || repeated > kills*(writeInterval+stepTime) {
			t.Errorf("runs started at %v and repeated %v, and %d ended", s.starts, repeated, s.ended)
		}
	})
}

func TestKillsDoNotMakeALongJobASuspect(t *testing.T) {
	onSite(t, func(t *testing.T, s *site) {
		s.publish("job", "long", 100_000)
		for range 3 {
			w := s.work()
			sim.Advance(10 * time.Second)
			w.kill()
		}
		s.work()
		sim.Advance(10 * time.Second)
		s.publish("other", "plain", 0)
		sim.Advance(time.Second)
		held := s.broker.Held("p")
		if len(held.Ready) > 0 || len(held.InFlight) != 1 || len(s.starts) != 4 || s.Log.Count("job.suspect") > 0 {
			t.Errorf("%d jobs wait beside the long one, whose runs started at %v", len(held.Ready)+len(held.InFlight)-1, s.starts)
		}
	})
}

func TestAnyNumberOfKillsAMinuteApartMakesNoSuspect(t *testing.T) {
	onSite(t, func(t *testing.T, s *site) {
		s.publish("job", "long", 100_000)
		for range 11 {
			w := s.work()
			sim.Advance(65 * time.Second)
			w.kill()
		}
		if len(s.starts) != 11 || s.Log.Count("job.suspect") > 0 {
			t.Errorf("%d isolations in runs from %v", s.Log.Count("job.suspect"), s.starts)
		}
	})
}

func TestDeadLetterOfAJobThatKeepsCrashingHasItsLastCheckpoint(t *testing.T) {
	onSite(t, func(t *testing.T, s *site) {
		s.publish("job", "long", 100_000)
		for range 16 {
			w := s.work()
			sim.Advance(5 * time.Second)
			w.kill()
		}
		dead := s.broker.Held("p").Dead
		if len(dead) != 1 {
			t.Fatalf("%d dead letters after runs from %v", len(dead), s.starts)
		}
		saved, _ := strconv.Atoi(string(dead[0].Job.Checkpoint().Value))
		if saved <= s.starts[len(s.starts)-1] {
			t.Errorf("it has the checkpoint %d after runs from %v", saved, s.starts)
		}
	})
}

// yieldIdempotentJob leaves a job at the broker that has yielded.
func (s *site) yieldIdempotentJob() {
	s.Config = strings.Replace(siteConfig, "concurrency: 100", "concurrency: 100, shutdown_timeout: 100ms, idempotency: {ttl: 1h}", 1)
	s.Features = append(s.Features, sim.With(reconcile.New, fleet.New, addresses.New), sim.With(idempotency.New, fleet.New, addresses.New, reconcile.New))
	s.publish("job", "long", 1000)
	s.deploy()
}

// deploy runs a host for a second.
func (s *site) deploy() {
	w := s.work()
	sim.Advance(time.Second)
	w.Shutdown()
	sim.Advance(time.Second)
}

// wantKeyKeptForALease replaces the queued job by a duplicate.
func (s *site) wantKeyKeptForALease() {
	s.T.Helper()
	runs := s.runsStarted()
	s.broker.Purge("p", 0)
	s.publish("job", "long", 1000)
	s.work()
	sim.Advance(state.LeaseTime * 2 / 3)
	early := s.runsStarted() - runs
	sim.Advance(state.LeaseTime)
	if early != 0 || s.runsStarted() != runs+1 {
		s.T.Errorf("the duplicate ran %d times within the lease, and %d times in all", early, s.runsStarted()-runs)
	}
}

func TestDuplicateWaitsForAJobThatHasYielded(t *testing.T) {
	onSite(t, func(_ *testing.T, s *site) {
		s.yieldIdempotentJob()
		s.wantKeyKeptForALease()
	})
}

func TestDuplicateWaitsForAResumedJobThatIsRequeuedBeforeItSaves(t *testing.T) {
	onSite(t, func(_ *testing.T, s *site) {
		s.yieldIdempotentJob()
		s.stalls.Store(true)
		s.deploy()
		s.wantKeyKeptForALease()
	})
}

func TestDuplicateWaitsWhileAJobThatHasYieldedIsBehindABacklog(t *testing.T) {
	onSite(t, func(t *testing.T, s *site) {
		const backlog, steps = 60, 100
		s.yieldIdempotentJob()
		yielded := s.broker.Purge("p", 0)[0].Body
		s.publish("job", "long", 1000)
		for i := range backlog {
			s.publish(strconv.Itoa(i), "long", steps)
		}
		s.broker.Push("p", yielded)
		s.Config = strings.Replace(s.Config, "concurrency: 100", "concurrency: 1", 1)
		s.work()
		sim.Advance(3 * time.Minute)
		if s.stepsDone() != 1000+backlog*steps || s.broker.Held("p").Waiting() > 0 {
			t.Errorf("runs started at %v and did %d steps, and %v wait", s.starts, s.stepsDone(), s.broker.Held("p").IDs())
		}
	})
}

func TestJobThatIsCancelledAsItYieldsFreesItsKey(t *testing.T) {
	onSite(t, func(t *testing.T, s *site) {
		// Tracking can learn of a cancellation only when it writes the outcome.
		stage := &core.Stage{Complete: func(_ context.Context, tickets []*core.Ticket) { tickets[0].Cancel() }}
		extend := func(*config.Process) core.Extension { return core.Extension{Stage: stage} }
		s.Features = append(s.Features, func(*sim.Service) (host.Attachment, error) {
			return host.Attachment{Name: "late cancellation", Extend: extend}, nil
		})
		s.yieldIdempotentJob()
		s.publish("job", "long", 1000)
		s.deploy()
		if !slices.Equal(s.starts, []int{0, 0}) {
			t.Errorf("runs started at %v, want both jobs from their first step", s.starts)
		}
	})
}

func TestJobThatHasYieldedTakesItsKeyAtOnce(t *testing.T) {
	onSite(t, func(t *testing.T, s *site) {
		s.yieldIdempotentJob()
		s.deploy()
		if len(s.starts) != 2 || s.starts[1] == 0 {
			t.Errorf("runs started at %v", s.starts)
		}
	})
}

func TestCrashRepeatsNothingThatASaveHasWaitedFor(t *testing.T) {
	onSite(t, func(t *testing.T, s *site) {
		s.waits = true
		s.publish("job", "long", 100)
		w := s.work()
		sim.Advance(37*stepTime + stepTime/2)
		w.kill()
		s.work()
		sim.Advance(time.Minute)
		if !slices.Equal(s.starts, []int{0, 37}) {
			t.Errorf("runs started at %v", s.starts)
		}
	})
}

func TestSavesOfManyJobsCostOneCallASecond(t *testing.T) {
	onSite(t, func(t *testing.T, s *site) {
		for i := range 50 {
			s.publish(strconv.Itoa(i), "long", 1500)
		}
		w := s.work()
		sim.Advance(time.Second / 2)
		before := w.store.Calls.Load()
		sim.Advance(10 * time.Second)
		calls := w.store.Calls.Load() - before
		if calls != 10 {
			t.Errorf("50,000 saves in 10 seconds made %d calls", calls)
		}
	})
}

func TestJobsWithoutCheckpointsAndIdleHostsMakeNoCalls(t *testing.T) {
	onSite(t, func(t *testing.T, s *site) {
		w := s.work()
		s.publish("long", "long", 200)
		sim.Advance(5 * time.Second)
		before := w.store.Calls.Load()
		for i := range 50 {
			s.publish(strconv.Itoa(i), "plain", 0)
		}
		sim.Advance(20 * time.Second)
		calls := w.store.Calls.Load() - before
		if calls != 0 || len(s.broker.Held("p").Ready) > 0 {
			t.Errorf("the host made %d calls, and left %d jobs", calls, len(s.broker.Held("p").Ready))
		}
	})
}

func TestCheckpointIsDeletedWhenItsJobExpiresAfterACrash(t *testing.T) {
	onSite(t, func(t *testing.T, s *site) {
		deadline := time.Now().Add(10 * time.Second).Unix()
		s.broker.Push("p", fmt.Appendf(nil, `{"v":1,"jobId":"job","jobType":"long","payload":[1000],"meta":{"deadline":%d}}`, deadline))
		w := s.work()
		sim.Advance(3 * time.Second)
		w.kill()
		sim.Advance(time.Minute)
		stored := len(s.State.Snapshot())
		s.work()
		sim.Advance(5 * time.Second)
		left := s.State.Snapshot()
		if stored != 1 || len(left) > 0 || s.runsStarted() != 1 {
			t.Errorf("%d runs have stored %d checkpoints, and left %v", s.runsStarted(), stored, left)
		}
	})
}

func TestCheckpointIsDeletedWhenItsJobEnds(t *testing.T) {
	onSite(t, func(t *testing.T, s *site) {
		s.publish("job", "long", 300)
		s.work()
		sim.Advance(1500 * time.Millisecond)
		job := s.running()
		if s.stored(job) == "" {
			t.Fatal("the store has no checkpoint of the running job")
		}
		sim.Advance(3 * time.Second)
		if s.stored(job) != "" {
			t.Errorf("the store still has %s", s.stored(job))
		}
	})
}

func TestWriteOfAnEarlierRunDoesNotOutlastItsJob(t *testing.T) {
	onSite(t, func(t *testing.T, s *site) {
		s.failsAt = 5
		s.Config = strings.Replace(siteConfig, "queue: p", "queue: p, retry: {base_delay: 10ms}", 1)
		s.publish("job", "long", 10)
		s.work()
		sim.Advance(2 * stepTime)
		job := s.running()
		sim.Advance(5 * time.Second)
		if s.ended != 1 || len(s.starts) != 2 || s.stored(job) != "" {
			t.Errorf("runs started at %v, and the store has %s", s.starts, s.stored(job))
		}
	})
}

func TestCheckpointOfAJobThatNeverReturnsExpiresAndIsNotInherited(t *testing.T) {
	onSite(t, func(t *testing.T, s *site) {
		s.publish("job", "long", 300)
		w := s.work()
		sim.Advance(1500 * time.Millisecond)
		lost := s.running()
		w.kill()
		sim.Advance(time.Minute)
		w.Stop()
		s.broker.Purge("p", 0)
		if s.stored(lost) == "" {
			t.Fatal("the store has no checkpoint of the lost job")
		}

		// The second job has the same id and payload, and is killed before it writes.
		s.publish("job", "long", 300)
		w = s.work()
		sim.Advance(100 * time.Millisecond)
		w.kill()
		w.Stop()
		if !slices.Equal(s.starts, []int{0, 0}) {
			t.Errorf("runs started at %v", s.starts)
		}
		sim.Advance(lifetime)
		if s.stored(lost) != "" {
			t.Errorf("the store still has %s", s.stored(lost))
		}
	})
}

func TestStoreThatHangsDoesNotStopAJobAndCatchesUpLater(t *testing.T) {
	onSite(t, func(t *testing.T, s *site) {
		s.publish("job", "long", 20000)
		w := s.work()
		sim.Advance(time.Second / 2)
		w.store.Hangs.Store(true)
		sim.Advance(time.Minute)
		if s.stepsDone() < int(time.Minute/stepTime) || s.Log.Count("level=WARN", "checkpoint.unavailable") != 1 {
			t.Errorf("the job did %d steps in a minute, and the log is:\n%s", s.stepsDone(), &s.Log)
		}
		w.store.Hangs.Store(false)
		sim.Advance(time.Minute)
		stored, _ := strconv.Atoi(s.stored(s.running()))
		if s.stepsDone()-stored > int(2*time.Second/stepTime) || s.Log.Count("checkpoint.available") != 1 {
			t.Errorf("the store has step %d of %d, and the log is:\n%s", stored, s.stepsDone(), &s.Log)
		}
	})
}

func TestDeployRepeatsNothingWhileTheStoreIsDown(t *testing.T) {
	onSite(t, func(t *testing.T, s *site) {
		s.publish("job", "long", 500)
		w := s.work()
		sim.Advance(1500 * time.Millisecond)
		w.store.Down.Store(true)
		sim.Advance(time.Second)
		w.Stop()
		// The next host finds an older checkpoint in the store than in the envelope.
		s.work()
		sim.Advance(time.Minute)
		if s.stepsDone() != 500 || len(s.starts) != 2 || s.ended != 1 {
			t.Errorf("runs started at %v and did %d steps", s.starts, s.stepsDone())
		}
	})
}

func TestSaveThatWaitsInVainPostponesItsJobWithTheValue(t *testing.T) {
	onSite(t, func(t *testing.T, s *site) {
		s.waits = true
		s.publish("job", "long", 100)
		w := s.work()
		sim.Advance(10*stepTime + stepTime/2)
		w.store.Down.Store(true)
		sim.Advance(10 * time.Second)
		if s.stepsDone() > 30 {
			t.Errorf("the job did %d steps without the store", s.stepsDone())
		}
		w.store.Down.Store(false)
		sim.Advance(time.Minute)
		if s.stepsDone() != 100 || s.ended != 1 {
			t.Errorf("runs started at %v and did %d steps, and %d ended", s.starts, s.stepsDone(), s.ended)
		}
	})
}

func TestLateWriteOfAHostThatWasCutOffIsRefused(t *testing.T) {
	onSite(t, func(t *testing.T, s *site) {
		s.publish("job", "long", 100000)
		stale := s.work()
		sim.Advance(1500 * time.Millisecond)
		job := s.running()
		stale.store.Down.Store(true)
		sim.Advance(time.Minute)
		stale.driver.Crash()
		s.work()
		sim.Advance(5 * time.Second)
		// The stale host has made far more saves than the new one.
		stale.store.Down.Store(false)
		for range 100 {
			sim.Advance(100 * time.Millisecond)
			stored, _ := strconv.Atoi(s.stored(job))
			if stored > 3000 {
				t.Fatalf("the store has step %d of the stale run", stored)
			}
		}
		if s.Log.Count("checkpoint.available") != 1 {
			t.Errorf("the stale host has not written again:\n%s", &s.Log)
		}
	})
}

func TestJobThatReturnsRightAfterAWriteHasTimedOutResumesFromTheStore(t *testing.T) {
	onSite(t, func(t *testing.T, s *site) {
		s.publish("job", "long", 100000)
		w := s.work()
		sim.Advance(1500 * time.Millisecond)
		w.store.Hangs.Store(true)
		for s.Log.Count("checkpoint.unavailable") == 0 && s.stepsDone() < 1000 {
			sim.Advance(stepTime)
		}
		w.store.Hangs.Store(false)
		w.driver.Expire()
		sim.Advance(10 * time.Second)
		if len(s.starts) != 2 || s.starts[1] == 0 {
			t.Errorf("runs started at %v", s.starts)
		}
	})
}
