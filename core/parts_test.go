package core

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// partsRig is an engine that does not run, so that a test can call its parts in an order that
// running goroutines reach only in a race.
type partsRig struct {
	*Engine
	t   *testing.T
	log bytes.Buffer
}

// withParts runs a test in virtual time. The type "row" has a bulk handler with batches of two.
func withParts(t *testing.T, cfg EngineConfig, test func(*partsRig)) {
	t.Helper()
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		r := &partsRig{t: t}
		registry := NewRegistry()
		err := errors.Join(
			registry.Handle("plain", func(context.Context, *Job) error { return nil }),
			HandleBulk(registry, "row", BulkOptions{Size: 2, Wait: time.Second}, func(context.Context, []BulkJob[any]) error { return nil }),
		)
		if err != nil {
			t.Fatal(err)
		}
		if cfg.Handlers, err = registry.View(nil); err != nil {
			t.Fatal(err)
		}
		cfg.Driver = newMemorySource(0)
		cfg.Binding.Queue = "q"
		cfg.Logger = slog.New(slog.NewTextHandler(&r.log, nil))
		if r.Engine, err = NewEngine(cfg); err != nil {
			t.Fatal(err)
		}
		defer r.signals.cancelHandlers(nil)
		test(r)
		if strings.Contains(r.log.String(), "engine.defect") {
			t.Error(r.log.String())
		}
	})
}

var (
	inOneOrder = EngineConfig{Binding: Binding{Ordering: OrderingQueue}}
	emptyStage = []Extension{{Stage: &Stage{}}}
)

// receive returns a decoded task that the fetcher still holds.
func (r *partsRig) receive(jobType string, adjust ...func(*Delivery)) *task {
	d := &Delivery{Body: fmt.Appendf(nil, `{"jobType":%q,"payload":{}}`, jobType)}
	for _, f := range adjust {
		f(d)
	}
	r.sequencer.forgetRequeuedKeys()
	r.ledger.beginReceive()
	tasks := r.fetcher.newTasks([]*Delivery{d})
	r.register(tasks)
	if r.fetcher.decideAtOnce(tasks[0]) {
		r.t.Fatalf("the job was decided: %+v", tasks[0].decision)
	}
	return tasks[0]
}

func (r *partsRig) dispatch(jobType string, adjust ...func(*Delivery)) *task {
	t := r.receive(jobType, adjust...)
	r.order([]*task{t})
	return t
}

// takeBatch starts the first queued batch, as a worker would.
func (r *partsRig) takeBatch() []*task {
	work, _ := r.runner.queue.pop()
	return r.batcher.collect(r.t.Context(), work.batch)
}

// runAdmitter runs the admitter until it is idle.
func (r *partsRig) runAdmitter() {
	go r.admitter.run(r.t.Context())
	synctest.Wait()
}

func (r *partsRig) wantPhase(t *task, want phase) {
	r.t.Helper()
	if t.phase() != want {
		r.t.Errorf("job %d is in phase %d, want %d", t.arrival, t.phase(), want)
	}
}

func (r *partsRig) wantRequeued(tasks ...*task) {
	r.t.Helper()
	for _, t := range tasks {
		if t.decision.Verdict != VerdictRelease {
			r.t.Errorf("job %d is in phase %d and has verdict %d, want it requeued", t.arrival, t.phase(), t.decision.Verdict)
		}
	}
}

func isSignalled(ch <-chan struct{}) bool {
	select {
	case <-ch:
		return true
	default:
		return false
	}
}

func succeeded() Decision { return Decision{Verdict: VerdictDone, Outcome: OutcomeSuccess} }

func TestImpossibleChangeOfPhaseIsLogged(t *testing.T) {
	withParts(t, EngineConfig{}, func(r *partsRig) {
		r.receive("plain").moveTo(phaseGone)
		if !strings.Contains(r.log.String(), "engine.defect") {
			r.t.Error("nothing was logged")
		}
		r.log.Reset()
	})
}

func TestJobThatReachesAHaltedAdmitterIsRequeued(t *testing.T) {
	withParts(t, EngineConfig{Extensions: emptyStage}, func(r *partsRig) {
		r.Pause()
		job := r.dispatch("plain")
		r.runAdmitter()
		r.wantRequeued(job)
	})
}

func TestJobThatReachesAStoppedPartIsRequeued(t *testing.T) {
	withParts(t, EngineConfig{Extensions: emptyStage}, func(r *partsRig) {
		ended, cancel := context.WithCancel(r.t.Context())
		cancel()
		r.admitter.run(ended)
		r.isolator.run(ended, nil, nil)
		r.wantRequeued(r.dispatch("plain"))

		suspect := r.receive("plain", func(d *Delivery) { d.Found.N = isolateAfter })
		r.enqueue([]*task{suspect})
		r.wantRequeued(suspect)
	})
}

func TestGateIsClosedForOneSuspectAtATime(t *testing.T) {
	withParts(t, EngineConfig{}, func(r *partsRig) {
		recovered := func(d *Delivery) { d.Found.N = isolateAfter }
		first, second := r.receive("plain", recovered), r.receive("plain", recovered)
		r.order([]*task{first})
		r.order([]*task{second})
		r.wantPhase(first, phaseIsolating)
		r.wantRequeued(second)
		if r.ledger.beginReceive() {
			r.t.Error("a Receive began although the gate is closed")
		}
	})
}

func TestSuspectIsRequeuedIfTheEngineStopsBeforeItIsAlone(t *testing.T) {
	withParts(t, EngineConfig{}, func(r *partsRig) {
		r.receive("plain")
		suspect := r.dispatch("plain", func(d *Delivery) { d.Found.N = isolateAfter })
		ended, cancel := context.WithCancel(r.t.Context())
		cancel()
		r.isolator.run(ended, ended.Done(), newMemorySource(0))
		r.wantRequeued(suspect)
	})
}

func TestOnlyAdmittedJobsFreeCapacity(t *testing.T) {
	withParts(t, EngineConfig{Extensions: emptyStage}, func(r *partsRig) {
		before := r.admitter.capacity()
		r.decide(r.receive("plain"), succeeded())
		if r.admitter.capacity() != before {
			r.t.Errorf("the capacity went from %d to %d", before, r.admitter.capacity())
		}
	})
}

func TestQuickAdmissionResetsTheCountOfSlowOnes(t *testing.T) {
	withParts(t, EngineConfig{Extensions: emptyStage}, func(r *partsRig) {
		for range 2 * maxSlowRepeats {
			r.admitter.markAdmitted([]*task{r.receive("plain")}, time.Now())
		}
		job := r.receive("plain")
		r.admitter.markAdmitted([]*task{job}, time.Now().Add(-time.Second))
		if !job.isAdmissionStale() {
			r.t.Error("the first slow admission is not repeated")
		}
	})
}

func TestRequeuedJobIsFollowedByItsKeyUnlessItIsLost(t *testing.T) {
	withParts(t, inOneOrder, func(r *partsRig) {
		first, second := r.dispatch("plain"), r.dispatch("plain")
		r.runner.queue.pop()
		r.decide(first, released())
		r.wantRequeued(first, second)
		if r.budget().room > 0 {
			r.t.Error("the engine fetches before the jobs are back at the broker")
		}

		lost := make(chan struct{})
		first, second = r.dispatch("plain", func(d *Delivery) { d.Lost = lost }), r.dispatch("plain")
		r.runner.queue.pop()
		close(lost)
		r.decide(first, released())
		r.wantPhase(second, phaseQueued)
	})
}

// missBatch starts a batch of two ordered jobs in place of one that a third job was about to join.
func (r *partsRig) missBatch() (started []*task, late *task) {
	first, _ := r.sequencer.enter([]*task{r.receive("row")})
	r.enqueue(first)
	late = r.receive("row")
	first, _ = r.sequencer.enter([]*task{late})
	if len(first) != 1 {
		r.t.Fatal("the second job may not follow the first")
	}
	return r.takeBatch(), late
}

func TestJobThatMissesTheBatchOfItsPredecessorWaitsForIt(t *testing.T) {
	withParts(t, inOneOrder, func(r *partsRig) {
		started, late := r.missBatch()
		r.enqueue([]*task{late})
		r.wantPhase(late, phaseSequenced)
		r.decide(started[0], succeeded())
		r.wantPhase(late, phaseBatched)
	})
}

func TestJobThatMissesARequeuedBatchFollowsItToTheBroker(t *testing.T) {
	withParts(t, inOneOrder, func(r *partsRig) {
		started, late := r.missBatch()
		r.decide(started[0], released())
		r.finish(r.settler.take(&r.settler.pending))
		if r.budget().room > 0 {
			r.t.Error("the engine fetches before the second job is requeued")
		}
		isSignalled(r.fetcher.woken)
		r.enqueue([]*task{late})
		r.wantRequeued(late)
		if !isSignalled(r.fetcher.woken) {
			r.t.Error("the fetcher was not woken")
		}
	})
}

func TestLateJobGoesOnIfItsPredecessorEndsMeanwhile(t *testing.T) {
	withParts(t, inOneOrder, func(r *partsRig) {
		started, late := r.missBatch()
		mayJoin := r.batcher.mayJoin
		r.batcher.mayJoin = func(*task, *batch) bool {
			r.batcher.mayJoin = mayJoin
			r.decide(started[0], succeeded())
			return false
		}
		r.enqueue([]*task{late})
		r.wantPhase(late, phaseBatched)
	})
}

func TestAdmittedJobThatMissesItsBatchReturnsItsResourcesBeforeItWaits(t *testing.T) {
	released := 0
	cfg := inOneOrder
	cfg.Extensions = []Extension{{Stage: &Stage{Release: func(context.Context, []*Ticket) { released++ }}}}
	withParts(t, cfg, func(r *partsRig) {
		_, late := r.missBatch()
		r.enqueue([]*task{late})
		r.runAdmitter()
		r.wantPhase(late, phaseSequenced)
		if released != 1 {
			r.t.Errorf("%d calls of Release", released)
		}
	})
}

func TestBatchDoesNotWaitAgainForAJobThatHasWaited(t *testing.T) {
	withParts(t, inOneOrder, func(r *partsRig) {
		wantStart := func(after time.Duration) {
			began := time.Now()
			for _, t := range r.takeBatch() {
				r.decide(t, succeeded())
			}
			if time.Since(began) != after {
				r.t.Errorf("the batch started after %s, want %s", time.Since(began), after)
			}
		}
		r.dispatch("row")
		wantStart(time.Second)

		r.dispatch("row", func(d *Delivery) { d.Found.N = 1 })
		wantStart(briefWait)

		job := r.receive("row")
		time.Sleep(700 * time.Millisecond) // behind its key
		r.order([]*task{job})
		wantStart(300 * time.Millisecond)
	})
}

func TestRecoveredJobShortensTheWaitOfTheBatchThatItJoins(t *testing.T) {
	withParts(t, EngineConfig{}, func(r *partsRig) {
		r.batcher.types["row"].Size = 3
		r.dispatch("row")
		r.dispatch("row", func(d *Delivery) { d.Found.N = 1 })
		began := time.Now()
		if len(r.takeBatch()) != 2 || time.Since(began) != briefWait {
			r.t.Errorf("the batch started after %s", time.Since(began))
		}
	})
}

func TestBatchThatIsNotFullYieldsItsSlot(t *testing.T) {
	withParts(t, EngineConfig{}, func(r *partsRig) {
		r.dispatch("row")
		r.dispatch("plain")
		began := time.Now()
		r.takeBatch()
		if time.Since(began) != 2*yieldAfter {
			r.t.Errorf("the batch started after %s", time.Since(began))
		}
	})
}

func TestRevocationLeavesTheOtherLanesInTheirBatch(t *testing.T) {
	withParts(t, EngineConfig{}, func(r *partsRig) {
		revoked := r.dispatch("row", func(d *Delivery) { d.Lane = "a" })
		kept := r.dispatch("row", func(d *Delivery) { d.Lane = "b" })
		r.revoke([]Lane{"a"})
		r.wantRequeued(revoked)
		if r.runner.queue.first().batch != kept.batch {
			r.t.Error("the batch has left the queue")
		}
	})
}

// scriptedSource calls receive for each Receive.
type scriptedSource struct {
	Source
	receive func(context.Context) ([]*Delivery, error)
}

func (s scriptedSource) Receive(ctx context.Context, _ int) ([]*Delivery, error) {
	return s.receive(ctx)
}

func TestFetcherNoticesAPauseBeforeAndDuringAReceive(t *testing.T) {
	withParts(t, EngineConfig{}, func(r *partsRig) {
		calls := 0
		source := scriptedSource{receive: func(context.Context) ([]*Delivery, error) {
			calls++
			r.Pause()
			return []*Delivery{{Body: []byte(`{"jobType":"plain","payload":{}}`)}}, nil
		}}
		for range 2 {
			r.ledger.beginReceive()
			if err := r.fetcher.fetch(r.t.Context(), source, 1); err != nil {
				r.t.Fatal(err)
			}
		}
		if calls != 1 {
			r.t.Errorf("%d calls of Receive, want none while the engine is paused", calls)
		}
		r.wantRequeued(r.ledger.tasks...)
	})
}

func TestErrorOfAReceiveThatAShutdownEndedIsIgnored(t *testing.T) {
	withParts(t, EngineConfig{}, func(r *partsRig) {
		ctx, cancel := context.WithCancel(r.t.Context())
		defer cancel()
		r.fetcher.run(ctx, scriptedSource{receive: func(context.Context) ([]*Delivery, error) {
			cancel()
			return nil, Setupf("closed")
		}})
		r.fetcher.run(ctx, nil)
		if r.health.failureCause() != nil || r.ledger.gated != 0 {
			r.t.Errorf("failure: %v; the gate counts %d", r.health.failureCause(), r.ledger.gated)
		}
	})
}

func TestShutdownLearnsOfTheLastDecision(t *testing.T) {
	withParts(t, EngineConfig{}, func(r *partsRig) {
		r.decide(r.receive("plain"), succeeded())
		if !isSignalled(r.ledger.drained) || !r.ledger.allDecided() {
			r.t.Error("the ledger has not signalled")
		}
	})
}

func TestLossGroupEndsWithItsLastDelivery(t *testing.T) {
	withParts(t, EngineConfig{}, func(r *partsRig) {
		lost := make(chan struct{})
		leased := func(d *Delivery) { d.Lost = lost }
		first, last := r.receive("plain", leased), r.receive("plain", leased)
		r.losses.leave([]*task{first, r.receive("plain")})
		if last.loss.ctx.Err() != nil {
			r.t.Error("the group has ended early")
		}
		r.losses.leave([]*task{last})
		if last.loss.ctx.Err() == nil || len(r.losses.groups) > 0 {
			r.t.Error("the group remains")
		}
	})
}

func TestSettlementsAreSentInBoundedBatches(t *testing.T) {
	withParts(t, EngineConfig{}, func(r *partsRig) {
		for range maxSettleBatch + 1 {
			r.decide(r.receive("plain"), succeeded())
		}
		first, second := r.settler.take(&r.settler.pending), r.settler.take(&r.settler.pending)
		if len(first) != maxSettleBatch || len(second) != 1 {
			r.t.Errorf("batches of %d and %d", len(first), len(second))
		}
	})
}

type countingSink struct{ calls *int }

func (s countingSink) Store(context.Context, []*DeadRecord) []error {
	*s.calls++
	return nil
}

func TestLostJobDoesNotReachTheDeadSink(t *testing.T) {
	calls := 0
	withParts(t, EngineConfig{DeadSink: countingSink{&calls}}, func(r *partsRig) {
		lost := make(chan struct{})
		close(lost)
		job := r.receive("plain", func(d *Delivery) { d.Lost = lost })
		r.decide(job, dead(ReasonFailed, ""))
		go r.settler.runSink(r.t.Context(), r.t.Context())
		synctest.Wait()
		r.wantPhase(job, phaseGone)
		if calls != 0 {
			r.t.Errorf("%d calls of the sink", calls)
		}
	})
}

func TestStagesSeeADecisionAgainThatTheBrokerRefused(t *testing.T) {
	var calls []string
	note := func(call string, tickets []*Ticket) {
		calls = append(calls, fmt.Sprint(call, " ", tickets[0].Completion().Outcome))
	}
	stage := &Stage{Complete: func(_ context.Context, tickets []*Ticket) { note("complete", tickets) }}
	stage.Commit = func(_ context.Context, tickets []*Ticket) error {
		note("commit", tickets)
		return nil
	}
	withParts(t, EngineConfig{Extensions: []Extension{{Stage: stage}}}, func(r *partsRig) {
		job := r.receive("plain")
		r.decide(job, r.settings.policy.After(job.job, ResultOf(errors.New("busy"))))
		r.completer.flush()
		r.settler.apply([]settleResult{{task: job, err: ErrTooLarge}})
		r.completer.flush()
		want := fmt.Sprintf("[commit %s complete %[1]s commit %s complete %[2]s]", OutcomeRequeued, OutcomeDead)
		if fmt.Sprint(calls) != want || r.log.Len() > 0 {
			r.t.Errorf("calls: %v, want %s; log: %s", calls, want, &r.log)
		}
	})
}

func TestUncommittedJobsMakeRoomForOthers(t *testing.T) {
	stage := &Stage{Commit: func(context.Context, []*Ticket) error { return errors.New("down") }}
	var statuses []string
	listener := func(ev *Event) { statuses = append(statuses, ev.Status.Reason) }
	cfg := EngineConfig{Extensions: []Extension{{Stage: stage}}, Binding: Binding{Concurrency: 1}, Listeners: []Listener{listener}}
	withParts(t, cfg, func(r *partsRig) {
		r.health.setOpened()
		r.decide(r.receive("plain"), succeeded())
		go r.completer.run(r.t.Context())
		time.Sleep(time.Second)
		synctest.Wait()
		if !isSignalled(r.fetcher.woken) {
			r.t.Error("the fetcher was not woken")
		}
		if fmt.Sprint(statuses) != "[jobs cannot finish: down]" {
			r.t.Errorf("announced %q", statuses)
		}
	})
}

// resizedSource records the calls of a Prefetcher and SlotResizer.
type resizedSource struct{ slots, prefetch int }

func (s *resizedSource) SetSlots(n int) { s.slots = n }

func (s *resizedSource) SetPrefetch(n int) bool {
	s.prefetch = n
	return true
}

func TestPushPrefetchGrowsAtOnceAndShrinksLate(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var source resizedSource
		budget := fetchBudget{slots: 4, pushAhead: 100, pushAheadLimit: 1000, pushBatches: 20, pushWaiting: 16}
		control := &prefetchControl{prefetchLinks: prefetchLinks{budget: func() fetchBudget { return budget }}}
		want := func(when string, slots, prefetch int) {
			t.Helper()
			if source != (resizedSource{slots: slots, prefetch: prefetch}) {
				t.Errorf("%s: %+v, want %d slots and a prefetch of %d", when, source, slots, prefetch)
			}
		}
		control.attach(&source, 4)
		control.onFetch()
		control.onBudgetChange()
		want("at first", 24, 140)

		budget.pushAhead = 40
		for range 2 * stallTicks {
			control.shrink()
		}
		want("while it is less than three times too large", 24, 140)

		budget.pushAhead, budget.pushWaiting = 10, 0
		control.onBudgetChange()
		control.shrink()
		control.shrink()
		want("soon after the need has fallen", 24, 140)
		control.shrink()
		want("after three ticks", 24, 50)
		time.Sleep(healthInterval + time.Second)
		control.onBudgetChange()
		want("when no job has waited for a while", 24, 34)
	})
}

func TestFullBatchTakesNoFollower(t *testing.T) {
	withParts(t, inOneOrder, func(r *partsRig) {
		r.dispatch("row")
		r.dispatch("row")
		third := r.receive("row")
		first, _ := r.sequencer.enter([]*task{third})
		if len(first) > 0 {
			r.t.Error("a job follows its predecessor to a full batch")
		}
	})
}

func TestAverageRunTimeMovesSlowly(t *testing.T) {
	t.Parallel()
	var r runner
	r.recordReturn(1600)
	r.recordReturn(3200)
	if r.cost.Load() != 1700 {
		t.Errorf("the average is %d", r.cost.Load())
	}
}

func TestPrefetchWatchEndsWithAStallOrWhenNoJobWaits(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		samples []slotSample
		stalls  bool
	}{
		"idle slots":                  {samples: []slotSample{{}}},
		"busy slots that finish jobs": {samples: []slotSample{{busy: true}, {busy: true}, {busy: true, progressed: true}, {busy: true}, {}}},
		"blocked slots":               {samples: []slotSample{{busy: true}, {busy: true}, {busy: true}}, stalls: true},
	} {
		synctest.Test(t, func(t *testing.T) {
			taken, stalled := 0, false
			control := &prefetchControl{prefetchLinks: prefetchLinks{
				sample: func() slotSample {
					taken++
					return c.samples[taken-1]
				},
				hasPending: func() bool { return true },
				raiseCost:  func(time.Duration) {},
				stalled:    func() { stalled = true },
			}}
			control.watch(t.Context(), prefetchTick)
			if taken != len(c.samples) || stalled != c.stalls {
				t.Errorf("%s: %d ticks, stalled: %v", name, taken, stalled)
			}
		})
	}
}

func TestWithdrawingLeavesQueuedBatchesAndOtherLanes(t *testing.T) {
	withParts(t, EngineConfig{}, func(r *partsRig) {
		r.dispatch("row")
		kept := r.dispatch("plain")
		revoked := r.dispatch("plain", func(d *Delivery) { d.Lane = "a" })
		r.revoke([]Lane{"a"})
		r.wantRequeued(revoked)
		r.wantPhase(kept, phaseQueued)
	})
}

func TestSlotQueueDoesNotGrowWithTheWorkThatPassesIt(t *testing.T) {
	t.Parallel()
	q := newSlotQueue()
	for range 1000 {
		q.push(slotWork{batch: &batch{}})
		q.pop()
	}
	if cap(q.items) > 8 {
		t.Errorf("the queue has room for %d items", cap(q.items))
	}
}

func TestChargedCopyKeepsItsEarlierCrashes(t *testing.T) {
	withParts(t, EngineConfig{}, func(r *partsRig) {
		job := r.receive("plain", func(d *Delivery) {
			d.Charged = true
			d.Body = []byte(`{"jobType":"plain","payload":{},"meta":{"crashes":3}}`)
		})
		if job.job.Meta.Crashes() != 2 {
			r.t.Errorf("the job has %d crashes", job.job.Meta.Crashes())
		}
	})
}

func TestJobThatArrivesWhileItsPredecessorIsRequeuedFollowsIt(t *testing.T) {
	withParts(t, inOneOrder, func(r *partsRig) {
		first := r.dispatch("plain")
		second := r.receive("plain")
		r.requeueUnstarted()
		r.finish(r.settler.take(&r.settler.pending))
		r.wantPhase(first, phaseGone)
		r.order([]*task{second})
		r.wantRequeued(second)
		if r.beginReceive() {
			r.t.Error("a Receive began before the job was back at the broker")
		}
	})
}

func TestJobOfALaneThatIsRevokedDuringItsReceiveIsRequeued(t *testing.T) {
	withParts(t, EngineConfig{}, func(r *partsRig) {
		r.beginReceive()
		err := r.fetcher.fetch(r.t.Context(), scriptedSource{receive: func(context.Context) ([]*Delivery, error) {
			r.revoke([]Lane{"a"})
			return []*Delivery{{Lane: "a", Body: []byte(`{"jobType":"plain","payload":{}}`)}}, nil
		}}, 1)
		if err != nil || len(r.ledger.tasks) != 1 {
			r.t.Fatal(err, r.ledger.tasks)
		}
		r.wantRequeued(r.ledger.tasks...)
	})
}

func TestPostponedJobStillCountsAsRedelivered(t *testing.T) {
	withParts(t, EngineConfig{Extensions: emptyStage}, func(r *partsRig) {
		recovered := r.receive("plain", func(d *Delivery) { d.Found.N = 1 })
		recovered.wait = &Wait{}
		returned := r.receive("plain", func(d *Delivery) { d.Body = recovered.postponement(0).Next.Append(nil) })
		if !returned.tickets[0].Redelivered() || r.receive("plain").tickets[0].Redelivered() {
			r.t.Error("the postponed job is not the only redelivered one")
		}
	})
}
