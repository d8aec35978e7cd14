package track

import (
	"testing"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/codec"
	"github.com/goconsumer/consumer/internal/shared/jobrecord"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/tracking"
)

func replayOf(job *core.Job) *core.Job {
	replay := *job
	_ = replay.Meta.Set("replayed", job.Meta.Replayed()+1)
	return &replay
}

func TestRevisionFallsBackToTheCreationTime(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		job  *core.Job
		want int64
	}{
		"tracked":  {foreignJob("j", jobrecord.RevisionKey, 17), 17},
		"replayed": {replayOf(foreignJob("j", jobrecord.RevisionKey, 17)), 18},
		"foreign":  {foreignJob("j"), 1_700_000_000_000_000},
		"damaged":  {foreignJob("j", jobrecord.RevisionKey, "x"), 1_700_000_000_000_000},
		"undated":  {&core.Job{ID: "j"}, 0},
	} {
		id, _ := jobrecord.IdentityOf(c.job)
		equal(t, name, id.Revision, c.want)
	}
}

func TestPublisherGivesEachPublishItsOwnIdentity(t *testing.T) {
	withRig(t, tracking.Options{}, func(t *testing.T, r *rig) {
		first, second := foreignJob("j"), foreignJob("j")
		r.publishThrough(first)
		testenv.Must(t, r.Cancel(r.ctx, "j"))
		r.publishThrough(second)
		r.wantDropped([]*core.Job{first, second}, true, false)
		shown := r.resolve("j")
		equal(t, "described", []bool{shown.Describes(first), shown.Describes(second)}, []bool{false, true})
	})
}

func TestEnvelopeIsStoredWithoutDefaultsAndShownWithItsIdentity(t *testing.T) {
	withRig(t, tracking.Options{}, func(t *testing.T, r *rig) {
		job := r.enqueue("p", r.newPublish("j", "tenantId", "acme"))
		stored, err := r.store.loadKey(r.ctx, "j")
		testenv.Must(t, err)
		equal(t, "start of the envelope", string(stored.Envelope[:8]), `{"jobId"`)
		equal(t, "meta", string(r.get("j").Meta), string(job.Meta.JSON()))
		equal(t, "attempts", r.get("j").Attempts, []tracking.Attempt{})

		replay := r.enqueue("p", replayOf(r.newPublish("replay")))
		equal(t, "meta of a replay", string(r.get("replay").Meta), string(replay.Meta.JSON()))
	})
}

func TestMetaIsStoredWithoutThePayload(t *testing.T) {
	withRig(t, tracking.Options{OmitPayloads: true}, func(t *testing.T, r *rig) {
		job := r.enqueue("p", r.newPublish("j", "tenantId", "acme"))
		equal(t, "meta", string(r.get("j").Meta), string(job.Meta.JSON()))
	})
}

func TestCreationTimeIsThatOfThePublishEvenIfAWorkerRecordsItFirst(t *testing.T) {
	withRig(t, tracking.Options{}, func(t *testing.T, r *rig) {
		published, job := time.Now(), r.newPublish("j")
		time.Sleep(time.Minute)
		r.ran("p", job, "")
		equal(t, "created at", r.get("j").CreatedAt, published.UTC())
	})
}

func TestRecordFollowsItsReplayToAnotherProcess(t *testing.T) {
	withRig(t, tracking.Options{}, func(t *testing.T, r *rig) {
		job := r.newPublish("j")
		r.ran("a", job, core.OutcomeDead)
		r.enqueue("b", replayOf(job))
		r.In("a").wantGone("j")
		equal(t, "attempts", len(r.In("b").get("j").Attempts), 1)
	})
}

func TestReplayJoinsTheRecordThatItsProcessAlreadyHas(t *testing.T) {
	withRig(t, tracking.Options{}, func(t *testing.T, r *rig) {
		job := r.newPublish("j")
		r.ran("a", job, core.OutcomeDead)
		r.ran("b", r.newPublish("j"), core.OutcomeSuccess)
		r.enqueue("b", replayOf(job))
		r.In("a").wantState("j", tracking.StateDead)
		r.In("b").wantState("j", tracking.StateInactive)
	})
}

func TestPublisherAndWorkerMayNameOneQueueDifferently(t *testing.T) {
	withRig(t, tracking.Options{}, func(t *testing.T, r *rig) {
		r.ran("worker", r.enqueue("client", r.newPublish("publish first")), core.OutcomeSuccess)
		fast := r.newPublish("run first")
		r.ran("worker", fast, core.OutcomeSuccess)
		r.enqueue("client", fast)
		for _, id := range []string{"publish first", "run first"} {
			r.In("client").wantState(id, tracking.StateComplete)
			refs, _ := r.selected(tracking.Selection{IDs: []string{id}, Process: "client"})
			equal(t, "selected", len(refs), 1)

			r.enqueue("client", r.newPublish(id))
			r.In("worker").wantState(id, tracking.StateInactive)
		}
	})
}

func TestPublishesBeyondTheListAreCancelledByRevision(t *testing.T) {
	withRig(t, tracking.Options{}, func(t *testing.T, r *rig) {
		oldest := r.enqueue("p", r.newPublish("j"))
		for range jobrecord.MaxPublishes {
			r.enqueue("p", r.newPublish("j"))
		}
		n, err := r.store.read(r.ctx, "j")
		testenv.Must(t, err)
		equal(t, "remembered publishes", len(n.Records[0].Publishes), jobrecord.MaxPublishes)
		r.wantDropped([]*core.Job{oldest}, false)

		testenv.Must(t, r.Cancel(r.ctx, "j"))
		longAgo := foreignJob("j", jobrecord.RevisionKey, time.Now().Add(-time.Hour).UnixMicro())
		r.wantDropped([]*core.Job{oldest, r.newPublish("j"), replayOf(longAgo)}, true, false, false)
	})
}

func TestCancellationOutlivesItsPlaceInTheList(t *testing.T) {
	withRig(t, tracking.Options{Retention: time.Hour}, func(t *testing.T, r *rig) {
		cancelled := r.enqueue("p", r.newPublish("j"))
		testenv.Must(t, r.Cancel(r.ctx, "j"))
		var latest *core.Job
		for range jobrecord.MaxPublishes {
			latest = r.enqueue("p", r.newPublish("j"))
		}
		r.ran("p", latest, core.OutcomeSuccess)
		r.maintainAfter(day)
		r.wantGone("j")
		r.wantDropped([]*core.Job{cancelled, latest}, true, false)
	})
}

func TestDropShortensACancellationUnlessThePublishCanBeRepeated(t *testing.T) {
	withRig(t, tracking.Options{Retention: time.Minute}, func(t *testing.T, r *rig) {
		jobs := []*core.Job{r.newPublish("once"), r.newPublish("repeatable", jobrecord.PublishIDKey, "row-1")}
		for _, job := range jobs {
			r.enqueue("p", job)
			testenv.Must(t, r.Cancel(r.ctx, job.ID))
			r.ran("p", job, core.OutcomeDiscarded)
		}
		r.maintainAfter(2 * jobrecord.RedeliveryWindow)
		r.wantDropped(jobs, false, true)
	})
}

func TestCancellationLastsUntilARetryThatWasScheduledAfterIt(t *testing.T) {
	withRig(t, tracking.Options{}, func(t *testing.T, r *rig) {
		job := r.enqueue("p", r.newPublish("j"))
		testenv.Must(t, r.Cancel(r.ctx, "j"))
		retry := r.runUpdate("p", job, core.OutcomeRequeued)
		retry.RunAt = time.Now().Add(60 * day)
		r.send(retry)
		r.maintainAfter(61 * day)
		r.wantDropped([]*core.Job{job}, true)
	})
}

func TestCancellationIsAlsoStoredInTheBaseLayout(t *testing.T) {
	withRig(t, tracking.Options{}, func(t *testing.T, r *rig) {
		stored := func(id string) (outstanding []int64, cancelBelow int64) {
			n, err := r.store.read(r.ctx, id)
			testenv.Must(t, err)
			markers, err := r.store.markers(r.ctx, []string{id})
			testenv.Must(t, err)
			return n.Records[0].Outstanding, markers[id].CancelBelow
		}
		for _, job := range []*core.Job{r.newPublish("dated"), {ID: "undated", Type: "t", Attempt: 1}} {
			id, _ := jobrecord.IdentityOf(r.enqueue("p", job))
			testenv.Must(t, r.Cancel(r.ctx, job.ID))
			outstanding, cancelBelow := stored(job.ID)
			equal(t, "outstanding", outstanding, []int64{id.Revision})
			equal(t, "cancelBelow", cancelBelow, id.Revision+1)

			r.ran("p", job, core.OutcomeDiscarded)
			outstanding, cancelBelow = stored(job.ID)
			equal(t, "outstanding after the drop", outstanding, nil)
			equal(t, "the revision runs again", cancelBelow == 0, job.ID == "undated")
		}
	})
}

func TestBaseLayoutMarkerCancelsLowerRevisions(t *testing.T) {
	t.Parallel()
	var m jobrecord.Marker
	testenv.Must(t, codec.Decode("\x01\x14\x00", &m, jobrecord.MarkerLayout))
	equal(t, "floor", m.Floor, 10)
}

func TestBaseLayoutRecordAdoptsTheIdentityOfItsFirstRun(t *testing.T) {
	withRig(t, tracking.Options{}, func(t *testing.T, r *rig) {
		job := r.enqueue("p", foreignJob("j"))
		r.downgrade("j")
		r.ran("p", job, "")
		equal(t, "describes other content", r.resolve("j").Describes(newJob("j", "t", `["other"]`)), false)
	})
}

func TestLateRunOfACancelledForeignJobJoinsItsHistory(t *testing.T) {
	withRig(t, tracking.Options{}, func(t *testing.T, r *rig) {
		job := r.enqueue("p", foreignJob("j"))
		lateStart, lateSuccess := r.runUpdate("p", job, ""), r.runUpdate("p", job, core.OutcomeSuccess)
		testenv.Must(t, r.Cancel(r.ctx, "j"))
		r.ran("p", job, core.OutcomeDiscarded)
		r.send(lateStart)
		r.wantState("j", tracking.StateDiscarded)
		equal(t, "attempts", len(r.get("j").Attempts), 2)

		r.send(lateSuccess) // a final outcome is recorded even if it was another job
		r.wantState("j", tracking.StateComplete)
	})
}

func TestLateFirstRunOfAnUndatedJobIsNoFurtherPublish(t *testing.T) {
	withRig(t, tracking.Options{}, func(t *testing.T, r *rig) {
		first, retry := foreignJob("j"), foreignJob("j")
		first.CreatedAt = 0
		retry.Attempt = 2
		retry.SetCreated(time.Now())
		lateFailure := r.runUpdate("p", first, core.OutcomeRequeued)
		time.Sleep(time.Second)
		r.ran("p", retry, core.OutcomeReleased)
		r.send(lateFailure)
		r.ran("p", retry, core.OutcomeSuccess)
		r.wantState("j", tracking.StateComplete)
		equal(t, "attempts", len(r.get("j").Attempts), 3)
		testenv.Must(t, r.Remove(r.ctx, "j"))
		r.wantDropped([]*core.Job{retry}, false)
	})
}

func TestUndatedTwinDoesNotTakeTheOutcomeOfADatedJob(t *testing.T) {
	withRig(t, tracking.Options{}, func(t *testing.T, r *rig) {
		twin, dated := foreignJob("j"), foreignJob("j")
		twin.CreatedAt = 0
		dated.SetCreated(time.Now())
		r.ran("p", dated, core.OutcomeReleased)
		time.Sleep(time.Second)
		r.ran("p", twin, core.OutcomeRequeued)
		r.ran("p", dated, core.OutcomeSuccess)
		r.wantState("j", tracking.StateComplete)
	})
}

func TestDuplicateInheritsTheResultInEitherOrder(t *testing.T) {
	withRig(t, tracking.Options{}, func(t *testing.T, r *rig) {
		skip := func(job *core.Job) {
			u := r.runUpdate("p", job, core.OutcomeSuccess)
			u.Ran, u.Reason = false, jobrecord.ReasonDuplicate
			r.send(u)
		}
		r.succeeded(r.newPublish("in order"), "1")
		skip(r.enqueue("p", r.newPublish("in order")))

		first := r.enqueue("p", r.newPublish("overlapping"))
		second := r.enqueue("p", r.newPublish("overlapping"))
		r.succeeded(first, "1")
		skip(second)

		r.succeeded(r.newPublish("reversed"), "0")
		first = r.enqueue("p", r.newPublish("reversed"))
		skip(r.enqueue("p", r.newPublish("reversed")))
		r.succeeded(first, "1")

		for _, id := range []string{"in order", "overlapping", "reversed"} {
			equal(t, id, string(r.get(id).Result), "1")
		}
	})
}

func TestCancelCoversAForeignJobThatHasReturnedToTheBroker(t *testing.T) {
	withRig(t, tracking.Options{}, func(t *testing.T, r *rig) {
		job := foreignJob("j")
		r.ran("p", job, core.OutcomeReleased)
		testenv.Must(t, r.Cancel(r.ctx, "j"))
		r.wantDropped([]*core.Job{job, foreignJob("other")}, true, false)
	})
}

func TestCancellationExpiresWhileAnotherProcessKeepsTheID(t *testing.T) {
	withRig(t, tracking.Options{}, func(t *testing.T, r *rig) {
		r.enqueue("a", r.newPublish("j"))
		testenv.Must(t, r.Cancel(r.ctx, "j"))
		r.Published(r.ctx, "b", core.Outgoing{Job: r.newPublish("j"), Delay: 90 * day})
		testenv.Must(t, r.Flush(r.ctx))
		r.maintainAfter(40 * day)
		markers, err := r.store.markers(r.ctx, []string{"j"})
		testenv.Must(t, err)
		equal(t, "markers", len(markers), 0)
	})
}

func TestRepeatWithoutAKeyLeavesThePublishItsKey(t *testing.T) {
	withRig(t, tracking.Options{}, func(t *testing.T, r *rig) {
		freed := r.watchKeys()
		r.enqueue("p", foreignJob("j", jobrecord.PublishIDKey, "row-1", "uniqueKey", "k"))
		r.enqueue("p", foreignJob("j", jobrecord.PublishIDKey, "row-1"))
		testenv.Must(t, r.Cancel(r.ctx, "j"))
		equal(t, "freed", freed.keys, []string{"p/t\xffk"})
	})
}

func TestCancellingFreesTheKeyOfAJobThatOnlyItsWorkerHasRecorded(t *testing.T) {
	withRig(t, tracking.Options{}, func(t *testing.T, r *rig) {
		freed := r.watchKeys()
		r.ran("worker's name", r.newPublish("j", "uniqueKey", "k", "uniqueOwner", "owner@p"), core.OutcomeRequeued)
		testenv.Must(t, r.Cancel(r.ctx, "j"))
		equal(t, "freed by the cancellation", freed.keys, []string{"p/t\xffk"})

		r.ran("p", r.newPublish("running", "uniqueKey", "l", "uniqueOwner", "owner@p"), "")
		testenv.Must(t, r.Remove(r.ctx, "running"))
		equal(t, "freed by the removal", freed.keys, []string{"p/t\xffk", "p/t\xffl"})
	})
}

func TestIDOfSeveralProcessesReadsAsTheNewestJob(t *testing.T) {
	withRig(t, tracking.Options{}, func(t *testing.T, r *rig) {
		r.enqueue("a", r.newPublish("j"))
		r.enqueue("b", r.newPublish("j"))
		equal(t, "process", r.get("j").Process, "b")
	})
}

func TestTwoPublishesThatStartAtOnceAreBothRuns(t *testing.T) {
	t.Parallel()
	f := withoutLoops(t, tracking.NewMemoryStore(), tracking.Options{})
	first := f.runUpdate("p", foreignJob("j"), "")
	other := foreignJob("j")
	other.Payload = []byte(`"other"`)
	// Another host has the same name, and its clock shows the same time.
	second := f.runUpdate("p", other, "")
	second.At = first.At
	second.Attempt = first.Attempt
	f.send(first)
	f.send(second)
	f.wantState("j", tracking.StateActive)
}

func TestARecordShowsTheLaterOfTwoPublishesInOneSecond(t *testing.T) {
	withRig(t, tracking.Options{OmitPayloads: true}, func(t *testing.T, r *rig) {
		time.Sleep(500 * time.Millisecond)
		for _, offset := range []time.Duration{-100 * time.Millisecond, 100 * time.Millisecond} {
			id := offset.String()
			r.enqueue("p", r.newPublish(id))
			inserted := foreignJob(id, jobrecord.PublishIDKey, "row")
			inserted.SetCreated(time.Now().Add(offset))
			r.ran("p", inserted, core.OutcomeSuccess)
			equal(t, "shows the job of "+id, r.resolve(id).Describes(inserted), offset > 0)
		}
	})
}
