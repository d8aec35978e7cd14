package track

import (
	"context"
	"errors"
	"strconv"
	"testing"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/errtext"
	"github.com/goconsumer/consumer/internal/engineapi/jobrun"
	"github.com/goconsumer/consumer/internal/shared/jobrecord"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/tracking"
)

// reconciled returns the ready, delayed and retrying jobs, given the broker's counts.
func (f *fixture) reconciled(ready, delayed int64) [3]int64 {
	f.t.Helper()
	stats := core.QueueStats{Ready: &ready, Delayed: &delayed}
	retrying, err := f.Reconcile(f.ctx, "p", &stats)
	testenv.Must(f.t, err)
	return [3]int64{*stats.Ready, *stats.Delayed, retrying}
}

func (f *fixture) selected(s tracking.Selection) (refs []Ref, skipped int) {
	f.t.Helper()
	testenv.Must(f.t, f.Select(f.ctx, s, tracking.States(), func(batch []Ref) error {
		refs = append(refs, batch...)
		return nil
	}, func(error) { skipped++ }))
	return refs, skipped
}

func (f *fixture) replace(ctx context.Context, batch []Replacement) []error {
	for _, r := range batch {
		f.Published(ctx, "p", core.Outgoing{Job: r.Next})
	}
	return make([]error, len(batch))
}

func testStaleMessagesAreCounted(t *testing.T, f *fixture) {
	// The broker also has 10 ready and 10 delayed jobs without a record.
	f.record("ready", 0)
	f.record("delayed", time.Hour)
	f.send(f.runOf("retrying", 1, core.OutcomeRequeued))
	start, _ := f.runOf("running", 1, core.OutcomeSuccess)
	f.send(start)
	equal(t, "at first", f.reconciled(11, 12), [3]int64{11, 12, 1})

	testenv.Must(t, errors.Join(f.Cancel(f.ctx, "ready"), f.Cancel(f.ctx, "running"), f.Remove(f.ctx, "delayed")))
	equal(t, "after cancelling", f.reconciled(11, 12), [3]int64{10, 11, 1})
	equal(t, "with fewer at the broker", f.reconciled(0, 0), [3]int64{})

	refs, _ := f.selected(tracking.Selection{State: tracking.StateFailed})
	errs, err := f.RepublishAll(f.ctx, refs, f.replace)
	testenv.Must(t, errors.Join(err, errors.Join(errs...)))
	equal(t, "after a retry", f.reconciled(12, 12), [3]int64{11, 10, 0})

	testenv.Must(t, f.Emptied(f.ctx, "p", []*core.Job{newJob("ready", "t", "{}"), newJob("unknown", "t", "{}")}))
	equal(t, "after a drop", f.reconciled(11, 12), [3]int64{11, 10, 0})
	_, err = f.Get(f.ctx, "unknown")
	wantError(t, err, tracking.ErrNotFound)

	f.maintainAfter(2 * time.Minute) // reduces the removed record to its marker, and ends the lease of the running job
	due, delayed, err := f.store.CountStale(f.ctx, "p", time.Now())
	testenv.Must(t, err)
	equal(t, "stale messages", due+delayed, 3)
	f.maintainAfter(100 * 24 * time.Hour)
	f.maintainAfter(200 * 24 * time.Hour)
	equal(t, "after the retention", f.reconciled(10, 10), [3]int64{10, 10, 0})
}

func testOftenReplacedJobCountsOnce(t *testing.T, f *fixture) {
	const replacements = jobrecord.MaxPublishes + 50
	var messages []*core.Job
	delay := func(job *core.Job) {
		f.Published(f.ctx, "p", core.Outgoing{Job: job, Delay: time.Hour})
		messages = append(messages, job)
	}
	delay(f.newPublish("j"))
	for range replacements {
		testenv.Must(t, f.Republish(f.ctx, "j", func(_ context.Context, _ tracking.Job, job *core.Job) error {
			delay(job)
			return nil
		}))
	}
	equal(t, "after the replacements", f.reconciled(0, replacements+1), [3]int64{0, 1, 0})

	testenv.Must(t, f.Emptied(f.ctx, "p", messages[:10]))
	for _, job := range messages[10:replacements] {
		drop := f.runUpdate("p", job, core.OutcomeDiscarded)
		drop.Ran = false
		drop.Reason = jobrun.ReasonCancelled
		f.send(drop)
	}
	due, delayed, err := f.store.CountStale(f.ctx, "p", time.Now())
	testenv.Must(t, err)
	equal(t, "stale messages after their drops", due+delayed, 0)
}

func testStaleMessagesAreForgotten(t *testing.T, f *fixture) {
	f.record("gone", 0)
	testenv.Must(t, f.store.modify(f.ctx, []string{"gone"}, func(n *jobrecord.Entry) {
		past := time.Now().Add(-time.Minute)
		testenv.Must(t, f.beginCancel(n.Records[0], past))
		n.Records[0].MarkCancelled(past)
		f.rules.Touch(n.Records[0], past)
	}))
	f.record("live", 0)
	equal(t, "recorded jobs stay", f.reconciled(1, 0), [3]int64{1, 0, 0})
	equal(t, "before the queue is idle", f.reconciled(5, 0), [3]int64{4, 0, 0})
	f.reconciled(0, 0)
	equal(t, "afterwards", f.reconciled(5, 0), [3]int64{5, 0, 0})
	equal(t, "a due job in the delay queue", f.reconciled(0, 3), [3]int64{1, 2, 0})
}

func testSelectVisitsEachJobOnce(t *testing.T, f *fixture) {
	const jobs = selectBatch + 70
	for i := range jobs {
		f.Published(f.ctx, "p", core.Outgoing{Job: newJob(strconv.Itoa(i), "t", "{}"), Delay: time.Hour})
	}
	visited := 0
	testenv.Must(t, f.Select(f.ctx, tracking.Selection{All: true}, tracking.States(), func(refs []Ref) error {
		for _, ref := range refs {
			equal(t, "id", ref.ID, strconv.Itoa(visited))
			visited++
		}
		f.record("late"+strconv.Itoa(visited), time.Hour)
		errs, err := f.RepublishAll(f.ctx, refs, f.replace)
		return errors.Join(err, errors.Join(errs...))
	}, nil))
	equal(t, "visited", visited, jobs)
	equal(t, "counts", f.reconciled(jobs, jobs+2), [3]int64{jobs, 2, 0})
}

func testSelectByIDAndCause(t *testing.T, f *fixture) {
	for id, text := range map[string]string{"a": "order 17 is locked", "b": "order 4711 is locked", "c": "disk full"} {
		start, end := f.runOf(id, 1, core.OutcomeDead)
		end.Attempt.Error = text
		f.send(start, end)
	}
	cause := errtext.CauseID("t", "order 23 is locked")
	refs, _ := f.selected(tracking.Selection{Cause: cause})
	equal(t, "by cause", len(refs), 2)
	refs, skipped := f.selected(tracking.Selection{IDs: []string{"b", "c", "b", "unknown"}, Cause: cause})
	equal(t, "by id and cause", []any{len(refs), refs[0].ID, skipped}, []any{1, "b", 2})
	for _, s := range []tracking.Selection{{}, {IDs: []string{}, All: true}, {IDs: []string{""}}, {Cause: "x"}, {State: "x"}, {IDs: make([]string, MaxSelectedIDs+1)}} {
		wantError(t, f.Select(f.ctx, s, tracking.States(), nil, nil), tracking.ErrInvalid)
	}
}

func testChangesRefuseOutdatedRefs(t *testing.T, f *fixture) {
	for _, id := range []string{"started", "replaced", "refused", "same"} {
		f.record(id, time.Hour)
	}
	refs, _ := f.selected(tracking.Selection{State: tracking.StateDelayed})
	start, _ := f.runOf("started", 1, core.OutcomeSuccess)
	f.send(start)
	_, err := f.RepublishAll(f.ctx, refs[1:2], f.replace)
	testenv.Must(t, err)

	errs, err := f.RepublishAll(f.ctx, refs[:3], func(_ context.Context, batch []Replacement) []error {
		equal(t, "replacements", len(batch), 1)
		return []error{core.ErrTooLarge}
	})
	testenv.Must(t, err)
	wantError(t, errs[2], core.ErrTooLarge)
	equal(t, "a refused job stays", f.get("refused").State, tracking.StateDelayed)

	errs, err = f.RemoveAll(f.ctx, refs)
	testenv.Must(t, errors.Join(err, errs[2], errs[3]))
	wantError(t, errs[0], tracking.ErrWrongState)
	wantError(t, errs[1], tracking.ErrWrongState)
	ids, _ := f.ids(tracking.Query{Ascending: true})
	equal(t, "remaining", ids, []string{"started", "replaced"})
}
