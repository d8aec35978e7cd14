package track

import (
	"strconv"
	"testing"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/tracking"
)

// hostProcess makes a tracker's retention apply to the process p, as its first delivery does.
func (f *fixture) hostProcess() { (&hooks{recorder: f.Recorder, site: f.siteOf("p")}).runsOf(nil) }

func TestChangedRetentionAppliesOnlyThroughAWorker(t *testing.T) {
	withRig(t, tracking.Options{}, func(t *testing.T, r *rig) {
		r.ran("p", r.newPublish("j"), core.OutcomeSuccess)
		shorter := newFixture(t, r.store, tracking.Options{Retention: time.Second})
		time.Sleep(5 * time.Second)
		r.wantState("j", tracking.StateComplete)
		shorter.hostProcess()
		time.Sleep(time.Second)
		r.wantGone("j")
	})
}

func TestRecordExpiresOnTimeAndIndexesAreNotScannedMeanwhile(t *testing.T) {
	withRig(t, tracking.Options{Retention: 30 * time.Second}, func(t *testing.T, r *rig) {
		r.ran("p", r.newPublish("j"), core.OutcomeSuccess)
		time.Sleep(29 * time.Second)
		equal(t, "scans", r.backend.count("Scan"), len(expiringStates))
		r.wantState("j", tracking.StateComplete)
		time.Sleep(2 * time.Second)
		r.wantGone("j")
	})
}

func TestRetentionScanStopsAtTheFirstYoungRecord(t *testing.T) {
	withRig(t, tracking.Options{MaxValueSize: 1 << 20}, func(t *testing.T, r *rig) {
		for i := range 5 * loadBatch(&r.options) {
			r.ran("p", r.newPublish(strconv.Itoa(i)), core.OutcomeSuccess)
		}
		r.maintainAfter(0)
		equal(t, "scans", r.backend.count("Scan"), len(expiringStates))
	})
}

func TestRetentionOfAFinishedJobCountsFromItsEnd(t *testing.T) {
	withRig(t, tracking.Options{Retention: 10 * time.Second}, func(t *testing.T, r *rig) {
		r.hostProcess()
		end := r.runUpdate("p", r.newPublish("j"), core.OutcomeSuccess)
		time.Sleep(8 * time.Second) // in the worker's buffer
		r.send(end)
		time.Sleep(3 * time.Second)
		r.wantGone("j")
	})
}

func TestWorkerForgetsStaleMessagesAfterTheRetentionOfWaitingJobs(t *testing.T) {
	withRig(t, tracking.Options{}, func(t *testing.T, r *rig) {
		r.enqueue("p", r.newPublish("j"))
		testenv.Must(t, r.Cancel(r.ctx, "j"))
		equal(t, "at first", r.reconciled(5, 0), [3]int64{4, 0, 0})
		worker := newFixture(t, r.store, tracking.Options{StateRetention: map[tracking.State]time.Duration{tracking.StateInactive: time.Second}})
		worker.hostProcess()
		time.Sleep(5 * time.Second)
		equal(t, "afterwards", r.reconciled(5, 0), [3]int64{5, 0, 0})
	})
}

func TestReconcileLeavesUnknownAndPrefetchedCountsAlone(t *testing.T) {
	withRig(t, tracking.Options{}, func(t *testing.T, r *rig) {
		r.enqueue("p", r.newPublish("prefetched"))
		r.ran("p", r.newPublish("retrying"), core.OutcomeRequeued)
		var unknown core.QueueStats
		retrying, err := r.Reconcile(r.ctx, "p", &unknown)
		testenv.Must(t, err)
		equal(t, "without counts", []any{unknown, retrying}, []any{core.QueueStats{}, int64(1)})

		stats := core.QueueStats{Ready: new(int64(0)), InFlight: new(int64(1)), Delayed: new(int64(5))}
		testenv.Must(t, errorOf(r.Reconcile(r.ctx, "p", &stats)))
		equal(t, "ready and delayed", []int64{*stats.Ready, *stats.Delayed}, []int64{0, 5})
	})
}

// holdsAtMost gives the store room for a number of listed records.
func (r *rig) holdsAtMost(records int64) {
	r.backend.setHeadroom(func() (int64, bool, error) {
		counts, err := r.store.counts(r.ctx, "", "")
		free := records - counts[tracking.StateInactive] - counts[tracking.StateComplete]
		return free, free < 0, err
	})
}

func TestFullStoreEvictsTheOldestFinishedRecordsAndWarnsOnce(t *testing.T) {
	withRig(t, tracking.Options{}, func(t *testing.T, r *rig) {
		for i := range 3 * evictBatch {
			r.ran("p", r.newPublish(strconv.Itoa(i)), core.OutcomeSuccess)
		}
		r.holdsAtMost(evictBatch + 1)
		r.enqueue("p", r.newPublish("waiting")) // this write checks the space, before any maintenance
		r.wantGone(strconv.Itoa(2*evictBatch - 1))
		r.wantState(strconv.Itoa(2*evictBatch), tracking.StateComplete)
		r.wantState("waiting", tracking.StateInactive)
		equal(t, "warnings", r.logged("tracking.evicting"), 1)
	})
}

func TestPublisherSkipsAFullStoreThatHasNothingToEvict(t *testing.T) {
	withRig(t, tracking.Options{}, func(t *testing.T, r *rig) {
		r.holdsAtMost(0)
		r.publishThrough(foreignJob("first"))
		r.backend.setHeadroom(func() (int64, bool, error) { return 0, false, errDown }) // an error is no news
		time.Sleep(time.Second)
		r.publishThrough(foreignJob("second"))
		r.wantGone("second")
		equal(t, "dropped", r.Dropped(), 1)
	})
}
