package track

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/engineapi/eventkind"
	"github.com/goconsumer/consumer/internal/engineapi/jobrun"
	"github.com/goconsumer/consumer/internal/shared/duplicate"
	"github.com/goconsumer/consumer/internal/shared/jobrecord"
	"github.com/goconsumer/consumer/internal/state/storehealth"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/tracking"
)

// gate is a stage that keeps jobs waiting until it is opened.
type gate struct{ open atomic.Bool }

func (g *gate) extension() core.Extension {
	return core.Extension{Stage: &core.Stage{Admit: func(_ context.Context, tickets []*core.Ticket) error {
		for _, ticket := range tickets {
			if !g.open.Load() {
				ticket.Wait(core.Wait{Reason: "gate", Retry: 100 * time.Millisecond})
			}
		}
		return nil
	}}}
}

func TestRecordSaysWhyAJobWaitsInAdmission(t *testing.T) {
	var g gate
	withSystem(t, tracking.Options{}, answer, func(t *testing.T, s *system) {
		s.publish("j", 0, nil)
		job := s.after(2*time.Second, "j", tracking.StateInactive)
		equal(t, "reason", job.Reason, "gate")
		equal(t, "attempts", len(job.Attempts), 0)
		g.open.Store(true)
		equal(t, "reason", s.after(time.Second, "j", tracking.StateComplete).Reason, "")
	}, g.extension())
}

func TestJobThatIsCancelledInAdmissionNeverStarts(t *testing.T) {
	var g gate
	withSystem(t, tracking.Options{}, answer, func(t *testing.T, s *system) {
		s.publish("j", 0, nil)
		s.after(time.Second, "j", tracking.StateInactive)
		testenv.Must(t, s.Cancel(s.ctx, "j"))
		time.Sleep(time.Second)
		equal(t, "at the broker", s.broker.Held("q").Waiting(), 0)
		equal(t, "handler calls", s.calls.Load(), 0)
	}, g.extension())
}

func TestDuplicateOfItselfCompletesAndThatOfAnotherJobIsDiscarded(t *testing.T) {
	doneByJ := core.Extension{Stage: &core.Stage{Admit: func(_ context.Context, tickets []*core.Ticket) error {
		for _, ticket := range tickets {
			ticket.Reject(core.Discard(&duplicate.Error{JobID: "j"}))
		}
		return nil
	}}}
	withSystem(t, tracking.Options{}, answer, func(t *testing.T, s *system) {
		s.publish("j", 0, nil)
		s.publish("other", 0, nil)
		equal(t, "reason", s.after(time.Second, "j", tracking.StateComplete).Reason, jobrecord.ReasonDuplicate)
		s.after(0, "other", tracking.StateDiscarded)
	}, doneByJ)
}

func TestWithdrawStopsAHandlerOfTheSameProgramAtOnce(t *testing.T) {
	withSystem(t, tracking.Options{}, block, func(t *testing.T, s *system) {
		s.publish("j", 0, nil)
		s.after(1100*time.Millisecond, "j", tracking.StateActive)
		testenv.Must(t, s.host.Withdraw(s.ctx, []*core.Job{foreignJob("j")}, time.Now()))
		s.after(50*time.Millisecond, "j", tracking.StateDiscarded)
	})
}

func TestFailureJustAfterACancellationIsNoDeadLetter(t *testing.T) {
	var fail atomic.Bool
	withSystem(t, tracking.Options{}, func(context.Context, *core.Job) error {
		for !fail.Load() {
			time.Sleep(time.Millisecond)
		}
		return core.Fail(errDown)
	}, func(t *testing.T, s *system) {
		s.publish("j", 0, nil)
		s.after(1100*time.Millisecond, "j", tracking.StateActive)
		testenv.Must(t, s.Cancel(s.ctx, "j"))
		fail.Store(true) // before the worker's next lookup
		s.after(10*time.Millisecond, "j", tracking.StateDiscarded)
		equal(t, "outcomes", outcomes(s.get("j")), []core.Outcome{core.OutcomeDiscarded})
		equal(t, "dead letters", len(s.broker.Held("q").Dead), 0)
	})
}

func TestOneCancellationDropsOneOfTwoIdenticalForeignJobs(t *testing.T) {
	withSystem(t, tracking.Options{}, answer, func(t *testing.T, s *system) {
		job := s.enqueue("p", foreignJob("j"))
		testenv.Must(t, s.Cancel(s.ctx, "j"))
		s.broker.Pause("q")
		s.broker.Push("q", job.Append(nil))
		s.broker.Push("q", job.Append(nil))
		s.latency.Store(int64(20 * time.Millisecond)) // both are admitted before the drop is stored
		s.broker.Resume("q")
		time.Sleep(time.Second)
		equal(t, "handler calls", s.calls.Load(), 1)
		equal(t, "warnings", s.host.logged("tracking.cancelled_by_content"), 1)
		equal(t, "log", strings.HasPrefix(s.logTexts("j")[0], "dropped one message"), true)
	})
}

func TestJobsRunAfterAWhileWithoutTheStore(t *testing.T) {
	withSystem(t, tracking.Options{OnOutage: tracking.OutageRun}, answer, func(t *testing.T, s *system) {
		s.down.Store(true)
		s.publish("j", 0, nil)
		time.Sleep(outageWait - time.Second)
		equal(t, "handler calls while it waits", s.calls.Load(), 0)
		time.Sleep(2 * time.Second)
		equal(t, "handler calls", s.calls.Load(), 1)
		equal(t, "at the broker", s.broker.Held("q").Waiting(), 0)
		s.down.Store(false)
		s.after(time.Second, "j", tracking.StateComplete)
	})
}

func TestAcknowledgementWaitsForItsRecordThroughAShortOutage(t *testing.T) {
	withSystem(t, tracking.Options{OnOutage: tracking.OutageRun}, func(context.Context, *core.Job) error {
		time.Sleep(time.Second)
		return nil
	}, func(t *testing.T, s *system) {
		s.publish("j", 0, nil)
		s.after(900*time.Millisecond, "j", tracking.StateActive)
		s.down.Store(true)
		time.Sleep(storehealth.Patience - time.Second)
		equal(t, "at the broker", s.broker.Held("q").Waiting(), 1)
		time.Sleep(2 * time.Second)
		equal(t, "at the broker afterwards", s.broker.Held("q").Waiting(), 0)
		s.down.Store(false)
	})
}

func TestBulkBatchDropsAJobThatIsCancelledWhileItFills(t *testing.T) {
	withSystem(t, tracking.Options{}, answer, func(t *testing.T, s *system) {
		for _, id := range []string{"cancelled", "kept"} {
			testenv.Must(t, s.publisher.Publish(s.ctx, newJob(id, "bulk", "{}")))
		}
		time.Sleep(bulkWait - 10*time.Millisecond)
		testenv.Must(t, s.Cancel(s.ctx, "cancelled"))
		s.after(time.Second, "kept", tracking.StateComplete)
		equal(t, "handler calls", s.calls.Load(), 1)
	})
}

func TestBulkBatchStartsAfterAWhileWithoutTheStore(t *testing.T) {
	withSystem(t, tracking.Options{OnOutage: tracking.OutageRun}, answer, func(t *testing.T, s *system) {
		testenv.Must(t, s.publisher.Publish(s.ctx, newJob("j", "bulk", "{}")))
		synctest.Wait()
		s.down.Store(true)
		time.Sleep(outageWait + 2*bulkWait)
		equal(t, "handler calls", s.calls.Load(), 1)
		s.down.Store(false)
	})
}

func TestReportsAfterTheHandlerHasReturnedAreIgnored(t *testing.T) {
	withSystem(t, tracking.Options{}, func(ctx context.Context, _ *core.Job) error {
		time.AfterFunc(time.Second, func() { tracking.Log(ctx, "late") })
		return nil
	}, func(t *testing.T, s *system) {
		s.publish("j", 0, nil)
		job := s.after(2*time.Second, "j", tracking.StateComplete)
		equal(t, "log", s.logTexts("j"), nil)
		equal(t, "outcomes", outcomes(job), []core.Outcome{core.OutcomeSuccess})
	})
}

func TestChattyHandlerDoesNotFillTheBuffer(t *testing.T) {
	large := json.RawMessage(`"` + strings.Repeat("x", 60_000) + `"`)
	line := strings.Repeat("x", maxTextBytes)
	withSystem(t, tracking.Options{}, func(ctx context.Context, _ *core.Job) error {
		for range bufferMax/len(large) + 1 {
			jobrun.ReportProgress(ctx, 1, 2, large)
		}
		for range bufferMax / len(line) {
			jobrun.ReportLog(ctx, line)
		}
		return nil
	}, func(t *testing.T, s *system) {
		s.publish("j", 0, nil)
		s.after(time.Second, "j", tracking.StateComplete)
		equal(t, "dropped", s.host.Dropped(), 0)
	})
}

func TestResultThatWasNotPassedOnIsExplained(t *testing.T) {
	withSystem(t, tracking.Options{}, func(ctx context.Context, _ *core.Job) error {
		jobrun.ReportResultError(ctx, "too large")
		return nil
	}, func(t *testing.T, s *system) {
		s.publish("j", 0, nil)
		equal(t, "reason", s.after(time.Second, "j", tracking.StateComplete).Reason, jobrecord.ReasonResultNotStored)
	})
}

func TestMiddlewarePassesOnAJobThatItsStageHasNotSeen(t *testing.T) {
	withRig(t, tracking.Options{}, func(t *testing.T, r *rig) {
		handler := r.Extension("p").Middleware(func(context.Context, *core.Job) error { return errDown })
		wantError(t, handler(r.ctx, foreignJob("j")), errDown)
		r.wantGone("j")
	})
}

func TestCancelSparesTheOtherJobsOfAWorker(t *testing.T) {
	withSystem(t, tracking.Options{}, block, func(t *testing.T, s *system) {
		s.publish("cancelled", 0, nil)
		s.publish("kept", 0, nil)
		s.after(time.Second, "cancelled", tracking.StateActive)
		testenv.Must(t, s.Cancel(s.ctx, "cancelled"))
		s.after(time.Second, "cancelled", tracking.StateDiscarded)
		s.after(0, "kept", tracking.StateActive)
	})
}

func TestOnlyAWaitEventChangesTheRecordOfAnAdmittedJob(t *testing.T) {
	var g gate
	withSystem(t, tracking.Options{}, answer, func(t *testing.T, s *system) {
		s.publish("j", 0, nil)
		s.after(2*time.Second, "j", tracking.StateInactive)
		s.host.listen(&core.Event{Kind: eventkind.Finished, Job: s.host.heldRuns()[0].ticket.Job(), Reason: "other"})
		testenv.Must(t, s.host.Flush(s.ctx))
		equal(t, "reason", s.get("j").Reason, "gate")
	}, g.extension())
}

func TestForeignJobIsToldApartByItsQueue(t *testing.T) {
	withSystem(t, tracking.Options{}, block, func(t *testing.T, s *system) {
		elsewhere := s.runUpdate("other", foreignJob("j"), "")
		elsewhere.Queue = "broker/other"
		s.send(elsewhere)
		s.broker.Push("q", foreignJob("j").Append(nil))
		time.Sleep(time.Second)
		wantError(t, errorOf(s.Resolve(s.ctx, "j")), tracking.ErrAmbiguous)
	})
}

func TestTheCancellationOfAForeignJobCanBeWidenedToAnyQueue(t *testing.T) {
	for isWidened, wantCalls := range map[bool]int{false: 1, true: 0} {
		t.Run(fmt.Sprint(isWidened), func(t *testing.T) {
			withSystem(t, tracking.Options{}, answer, func(t *testing.T, s *system) {
				elsewhere := s.runUpdate("p", foreignJob("j"), core.OutcomeReleased)
				elsewhere.Queue = "broker/previous"
				s.send(elsewhere)
				testenv.Must(t, s.Cancel(s.ctx, "j"))
				if isWidened {
					testenv.Must(t, s.CancelInAnyQueue(s.ctx, "p", []string{"j"}))
				}
				s.broker.Push("q", foreignJob("j").Append(nil))
				time.Sleep(time.Second)
				equal(t, "handler calls", int(s.calls.Load()), wantCalls)
			})
		})
	}
}

func TestAcknowledgementsStopWaitingForAStoreThatHangs(t *testing.T) {
	withSystem(t, tracking.Options{OnOutage: tracking.OutageRun}, answer, func(t *testing.T, s *system) {
		s.latency.Store(int64(time.Hour))
		s.publish("first", 0, nil)
		time.Sleep(2 * outageWait)
		s.publish("second", 0, nil)
		time.Sleep(10 * time.Millisecond)
		equal(t, "at the broker", s.broker.Held("q").Waiting(), 0)
		s.latency.Store(0)
	})
}

func TestJobRunsUnrecordedWhileTheBufferIsFull(t *testing.T) {
	withSystem(t, tracking.Options{MaxValueSize: bufferMax, OnOutage: tracking.OutageRun}, answer, func(t *testing.T, s *system) {
		s.down.Store(true)
		s.host.publishLarge()
		for dropped := s.host.Dropped(); s.host.Dropped() == dropped; {
			s.host.Published(s.ctx, "p", core.Outgoing{Job: foreignJob("f")})
		}
		s.broker.Push("q", foreignJob("j").Append(nil))
		time.Sleep(2 * outageWait)
		equal(t, "handler calls", s.calls.Load(), 1)
		s.down.Store(false)
		testenv.Must(t, s.host.Flush(s.ctx))
		s.wantGone("j")
	})
}

func TestAJobIsAcknowledgedOnlyWithItsOutcomeAlsoIfTheBufferIsFull(t *testing.T) {
	withSystem(t, tracking.Options{MaxValueSize: bufferMax}, func(ctx context.Context, job *core.Job) error {
		time.Sleep(time.Minute)
		return answer(ctx, job)
	}, func(t *testing.T, s *system) {
		s.publish("j", 0, nil)
		s.after(time.Second, "j", tracking.StateActive)
		s.down.Store(true)
		s.host.publishLarge()
		for dropped := s.host.Dropped(); s.host.Dropped() == dropped; {
			s.host.Published(s.ctx, "p", core.Outgoing{Job: foreignJob("f")})
		}
		time.Sleep(5 * time.Minute)
		equal(t, "at the broker", s.broker.Held("q").Waiting(), 1)
		s.down.Store(false)
		equal(t, "has its result", s.after(2*time.Second, "j", tracking.StateComplete).Result != nil, true)
		equal(t, "at the broker afterwards", s.broker.Held("q").Waiting(), 0)
		equal(t, "handler calls", s.calls.Load(), 1)
	})
}
