package track

import (
	"errors"
	"testing"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/shared/jobrecord"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/tracking"
)

func TestCancelNeedsNoProcessIfOnlyOneJobIsUnfinished(t *testing.T) {
	withRig(t, tracking.Options{}, func(t *testing.T, r *rig) {
		first := r.enqueue("a", r.newPublish("j"))
		r.enqueue("b", r.newPublish("j"))
		wantError(t, r.Cancel(r.ctx, "j"), tracking.ErrAmbiguous)
		r.ran("a", first, core.OutcomeSuccess)
		testenv.Must(t, r.Cancel(r.ctx, "j"))
		r.In("a").wantState("j", tracking.StateComplete)
		r.In("b").wantState("j", tracking.StateDiscarded)
	})
}

func TestCancelOfAnEarlierPublishLeavesTheFinishedRecordAlone(t *testing.T) {
	withRig(t, tracking.Options{}, func(t *testing.T, r *rig) {
		earlier, latest := r.enqueue("p", r.newPublish("j")), r.enqueue("p", r.newPublish("j"))
		r.ran("p", latest, core.OutcomeSuccess)
		testenv.Must(t, r.Cancel(r.ctx, "j"))
		r.wantDropped([]*core.Job{earlier, latest}, true, false)
		r.wantState("j", tracking.StateComplete)
		equal(t, "cancelled", r.get("j").Cancelled, false)
	})
}

func TestCancelledRunThatFailsIsDiscarded(t *testing.T) {
	withRig(t, tracking.Options{}, func(t *testing.T, r *rig) {
		job := r.newPublish("j")
		r.ran("p", job, "")
		testenv.Must(t, r.Cancel(r.ctx, "j"))
		r.wantState("j", tracking.StateActive)
		r.ran("p", job, core.OutcomeRequeued)
		r.wantState("j", tracking.StateDiscarded)
	})
}

func TestHostLearnsWhichCancelledJobsWereWaiting(t *testing.T) {
	withRig(t, tracking.Options{}, func(t *testing.T, r *rig) {
		host := r.watchKeys()
		r.enqueue("p", r.newPublish("waiting"))
		r.ran("p", r.newPublish("running"), "")
		testenv.Must(t, errors.Join(r.Cancel(r.ctx, "waiting"), r.Cancel(r.ctx, "running")))
		equal(t, "waiting", host.waiting, []string{"waiting"})
	})
}

func TestCancelFreesTheKeysOfCancelledPublishesOnce(t *testing.T) {
	withRig(t, tracking.Options{}, func(t *testing.T, r *rig) {
		freed := r.watchKeys()
		r.enqueue("p", r.newPublish("j", "uniqueKey", "k"))
		r.enqueue("p", r.newPublish("j", "uniqueKey", "k"))
		testenv.Must(t, r.Cancel(r.ctx, "j"))
		equal(t, "freed", freed.keys, []string{"p/t\xffk"})
	})
}

func TestCancelWorksWithoutAHost(t *testing.T) {
	withRig(t, tracking.Options{}, func(t *testing.T, r *rig) {
		r.enqueue("p", r.newPublish("j", "uniqueKey", "k"))
		testenv.Must(t, r.Cancel(r.ctx, "j"))
		r.wantState("j", tracking.StateDiscarded)
	})
}

func TestCancelReadsTheKeyOfABaseLayoutRecordFromItsEnvelope(t *testing.T) {
	withRig(t, tracking.Options{}, func(t *testing.T, r *rig) {
		freed := r.watchKeys()
		r.enqueue("p", r.newPublish("j", "uniqueKey", "k"))
		r.downgrade("j")
		testenv.Must(t, r.Cancel(r.ctx, "j"))
		equal(t, "freed", freed.keys, []string{"p/t\xffk"})

		r.ran("p", r.newPublish("done", "uniqueKey", "kept"), core.OutcomeSuccess)
		r.downgrade("done")
		testenv.Must(t, r.Remove(r.ctx, "done"))
		equal(t, "freed", freed.keys, []string{"p/t\xffk"})
	})
}

func TestRepeatOfACancelledPublishFreesItsKeyAgain(t *testing.T) {
	withRig(t, tracking.Options{}, func(t *testing.T, r *rig) {
		freed := r.watchKeys()
		r.publishThrough(foreignJob("j", jobrecord.PublishIDKey, "row-1", "uniqueKey", "k"))
		testenv.Must(t, r.Cancel(r.ctx, "j"))
		r.publishThrough(foreignJob("j", jobrecord.PublishIDKey, "row-1", "uniqueKey", "k"))
		r.wantState("j", tracking.StateDiscarded)
		equal(t, "freed", freed.keys, []string{"p/t\xffk", "p/t\xffk"})
	})
}

func TestRemoveKeepsTheRecordUntilItsKeyIsFree(t *testing.T) {
	withRig(t, tracking.Options{}, func(t *testing.T, r *rig) {
		freed := r.watchKeys()
		r.enqueue("p", r.newPublish("j", "uniqueKey", "k"))
		freed.err = errDown
		wantError(t, r.Remove(r.ctx, "j"), errDown)
		equal(t, "cancelled", r.get("j").Cancelled, true)
		freed.err = nil
		testenv.Must(t, r.Remove(r.ctx, "j"))
		r.wantGone("j")
		equal(t, "freed", freed.keys, []string{"p/t\xffk"})
	})
}

func TestRemoveAllKeepsRecordsUntilTheirKeysAreFree(t *testing.T) {
	withRig(t, tracking.Options{}, func(t *testing.T, r *rig) {
		freed := r.watchKeys()
		r.enqueue("p", r.newPublish("unique", "uniqueKey", "k"))
		r.enqueue("p", r.newPublish("plain"))
		refs, _ := r.selected(tracking.Selection{All: true})
		freed.err = errDown
		errs, err := r.RemoveAll(r.ctx, refs)
		wantError(t, err, errDown)
		wantError(t, errs[0], errDown)
		equal(t, "cancelled", r.get("unique").Cancelled, true)

		freed.err = nil
		errs, err = r.RemoveAll(r.ctx, refs)
		testenv.Must(t, errors.Join(err, errs[0], errs[1]))
		r.wantGone("plain")
		r.wantGone("unique")
	})
}

func TestBulkChangesRefuseJobsThatHaveEndedSinceTheirSelection(t *testing.T) {
	withRig(t, tracking.Options{}, func(t *testing.T, r *rig) {
		dead := r.enqueue("p", r.newPublish("dead"))
		r.enqueue("p", r.newPublish("waiting"))
		refs, _ := r.selected(tracking.Selection{All: true})
		r.ran("p", dead, core.OutcomeDead)

		errs, err := r.RepublishAll(r.ctx, refs[:1], nil) // nothing is left to publish
		testenv.Must(t, err)
		wantError(t, errs[0], tracking.ErrWrongState)
		errs, err = r.RemoveAll(r.ctx, refs[:1])
		testenv.Must(t, err)
		wantError(t, errs[0], tracking.ErrWrongState)
		errs, err = r.CancelAll(r.ctx, refs)
		testenv.Must(t, errors.Join(err, errs[1]))
		wantError(t, errs[0], tracking.ErrWrongState)
		r.wantState("dead", tracking.StateDead)
		r.wantState("waiting", tracking.StateDiscarded)
	})
}

func TestWithdrawCancelsTheNamedAndEarlierPublishesOnly(t *testing.T) {
	withRig(t, tracking.Options{}, func(t *testing.T, r *rig) {
		earlier := r.enqueue("p", r.newPublish("j"))
		time.Sleep(time.Second)
		before := time.Now()
		named, later := r.enqueue("p", r.newPublish("j")), r.enqueue("p", r.newPublish("j"))
		testenv.Must(t, r.Withdraw(r.ctx, []*core.Job{named, r.newPublish("unknown")}, before))
		r.wantDropped([]*core.Job{earlier, named, later}, true, true, false)
		r.wantState("j", tracking.StateInactive)
		r.wantGone("unknown")

		testenv.Must(t, r.Withdraw(r.ctx, []*core.Job{later}, before))
		r.wantState("j", tracking.StateDiscarded)
	})
}

func TestPurgedRemovesOnlyTheRecordsOfItsDeadLetters(t *testing.T) {
	withRig(t, tracking.Options{}, func(t *testing.T, r *rig) {
		dead, replaced := r.newPublish("dead"), r.newPublish("replaced")
		r.ran("p", dead, core.OutcomeDead)
		r.ran("p", replaced, core.OutcomeDead)
		r.enqueue("p", r.newPublish("replaced"))
		testenv.Must(t, r.Purged(r.ctx, []*core.Job{dead, replaced}))
		r.wantGone("dead")
		r.wantState("replaced", tracking.StateInactive)
	})
}

func TestEmptiedDiscardsWaitingJobsAndSparesRunningCopies(t *testing.T) {
	withRig(t, tracking.Options{}, func(t *testing.T, r *rig) {
		waiting, running := r.enqueue("p", r.newPublish("waiting")), r.newPublish("running")
		r.ran("p", running, "")
		testenv.Must(t, r.Emptied(r.ctx, "p", []*core.Job{waiting, running}))
		equal(t, "reason", r.get("waiting").Reason, jobrecord.ReasonEmptied)
		r.wantState("running", tracking.StateActive)
	})
}

func TestMovedJobKeepsItsStateInTheNewProcess(t *testing.T) {
	withRig(t, tracking.Options{}, func(t *testing.T, r *rig) {
		r.enqueue("a", r.newPublish("j"))
		testenv.Must(t, r.Moved(r.ctx, "a", "b", []string{"j", "unknown"}))
		r.In("b").wantState("j", tracking.StateInactive)
		r.In("a").wantGone("j")
	})
}

func TestEmptyRequestsNeedNoStore(t *testing.T) {
	withRig(t, tracking.Options{}, func(t *testing.T, r *rig) {
		r.backend.fail("Modify", "Markers", "Load")
		_, err := r.AreCancelled(r.ctx, "p", nil)
		testenv.Must(t, err)
		_, err = r.RepublishAll(r.ctx, nil, nil)
		testenv.Must(t, err)
		testenv.Must(t, r.Purged(r.ctx, nil))
	})
}

func TestReportsByID(t *testing.T) {
	withRig(t, tracking.Options{}, func(t *testing.T, r *rig) {
		r.enqueue("p", r.newPublish("j"))
		wantError(t, r.SetProgress(r.ctx, "j", -1, 2, nil), tracking.ErrInvalid)
		testenv.Must(t, errors.Join(r.SetProgress(r.ctx, "j", 1, 4, nil), r.SetResult(r.ctx, "j", []byte("7")), r.AddLog(r.ctx, "j", "line")))
		job := r.get("j")
		equal(t, "reports", []any{job.Progress.Percent, string(job.Result), r.logTexts("j")}, []any{25, "7", []string{"line"}})
	})
}

func TestJobWithoutAMarkerIsNotCancelled(t *testing.T) {
	withRig(t, tracking.Options{}, func(t *testing.T, r *rig) {
		r.wantDropped([]*core.Job{r.enqueue("p", r.newPublish("j"))}, false)
	})
}

func TestAJobThatSucceedsDespiteAnEarlyCancelKeepsItsReports(t *testing.T) {
	t.Parallel()
	f := withoutLoops(t, tracking.NewMemoryStore(), tracking.Options{})
	job := f.newPublish("a")
	f.enqueue("p", job)
	start := f.runUpdate("p", job, "")
	end := *start
	testenv.Must(t, f.Cancel(f.ctx, "a"))
	start.Result = []byte("7")
	start.Progress = newProgress(1, 2, nil)
	f.send(start)
	end.Attempt.Outcome = core.OutcomeSuccess
	end.Attempt.FinishedAt = start.At
	end.Attempt.Version++
	f.send(&end)
	got := f.get("a")
	equal(t, "record", []any{got.State, string(got.Result), got.Progress.Total}, []any{tracking.StateComplete, "7", int64(2)})
}
