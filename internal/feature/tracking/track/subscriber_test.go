package track

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/shared/jobrecord"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/tracking"
)

// topic is a book in which billing and mail are groups of one topic. invoices has the group of billing, and
// producer has no worker.
type topic struct {
	// isOneConfig is false if each program knows only its own process.
	isOneConfig bool
}

func (b topic) Locate(process string) jobrecord.Place {
	if process == "invoices" {
		process = "billing"
	}
	return jobrecord.Place{Address: "main/kafka/events/" + process, Peers: b}
}

func (b topic) Subscribers(process string) []string {
	if !b.isOneConfig {
		return nil
	}
	return map[string][]string{"billing": {"mail"}, "invoices": {"mail"}, "mail": {"billing", "invoices"}}[process]
}

func (b topic) AreApart(first, second string, hasWorker bool) bool {
	return hasWorker || slices.Contains(b.Subscribers(first), second)
}

func (f *fixture) wantDroppedIn(process string, job *core.Job, want bool) {
	f.t.Helper()
	dropped, err := f.AreCancelled(f.ctx, process, []*core.Job{job})
	testenv.Must(f.t, err)
	equal(f.t, job.ID+" is dropped in "+process, dropped[0], want)
}

func checkSubscribersInAnyOrder(f *fixture) {
	random := rand.New(rand.NewPCG(1, 2))
	for i := range 60 {
		f.usePlaces(topic{isOneConfig: i%2 == 0})
		job := f.newPublish(fmt.Sprint("event", i))
		updates := []*update{
			{Update: f.publishUpdate(f.siteOf("billing"), core.Outgoing{Job: job})},
			f.runUpdate("billing", job, core.OutcomeRequeued), f.runUpdate("billing", job, core.OutcomeDead), f.runUpdate("mail", job, core.OutcomeSuccess),
		}
		for _, position := range random.Perm(len(updates)) {
			f.send(updates[position])
		}
		f.In("billing").wantState(job.ID, tracking.StateDead)
		f.In("mail").wantState(job.ID, tracking.StateComplete)
		equal(f.t, "attempts without a process", len(f.get(job.ID).Attempts), 2)
		_, err := f.Wait(f.ctx, job.ID)
		wantError(f.t, err, tracking.ErrFailed)
		_, err = f.Resolve(f.ctx, job.ID)
		wantError(f.t, err, tracking.ErrAmbiguous)
	}
}

func TestEachSubscriberHasItsOwnRecordInAnyOrderOfUpdates(t *testing.T) {
	withRig(t, tracking.Options{}, func(_ *testing.T, r *rig) { checkSubscribersInAnyOrder(r.fixture) })
}

func testSubscribersOnPostgres(t *testing.T, db database) {
	f := newFixture(t, tracking.NewPostgresStore(db), tracking.Options{})
	checkSubscribersInAnyOrder(f)
	checkCancellationsOfSubscribers(f)
}

func TestNamesForOneQueueShareARecord(t *testing.T) {
	withRig(t, tracking.Options{}, func(t *testing.T, r *rig) {
		r.usePlaces(topic{isOneConfig: true})
		for _, name := range []string{"invoices", "producer"} {
			job := r.enqueue(name, r.newPublish(name))
			r.ran("billing", job, core.OutcomeSuccess)
			r.In(name).wantState(name, tracking.StateComplete)

			cancelled := r.enqueue(name, r.newPublish("cancelled by "+name))
			testenv.Must(t, r.In(name).Cancel(r.ctx, cancelled.ID))
			r.wantDroppedIn("billing", cancelled, true)
		}
	})
}

func checkCancellationsOfSubscribers(f *fixture) {
	f.usePlaces(topic{isOneConfig: true})
	for i, newJob := range []func(string, ...any) *core.Job{f.newPublish, foreignJob} {
		for _, isBehind := range []bool{false, true} {
			for _, scope := range []string{"", "billing"} {
				job := newJob(fmt.Sprint(i, isBehind, scope))
				f.ran("billing", job, core.OutcomeReleased)
				if !isBehind {
					f.ran("mail", job, core.OutcomeReleased)
				}
				testenv.Must(f.t, f.In(scope).Cancel(f.ctx, job.ID))
				f.wantDroppedIn("invoices", job, true)
				f.ran("billing", job, core.OutcomeDiscarded)
				f.wantDroppedIn("mail", job, scope == "")
				f.ran("mail", job, core.OutcomeRequeued)
				equal(f.t, "mail has discarded "+job.ID, f.In("mail").get(job.ID).State == tracking.StateDiscarded, scope == "")
			}
		}
	}
}

func TestACancellationCoversAllSubscribersUnlessItNamesOne(t *testing.T) {
	withRig(t, tracking.Options{}, func(_ *testing.T, r *rig) { checkCancellationsOfSubscribers(r.fixture) })
}

func TestARemovedEventStaysRemovedInASubscriberThatIsDaysBehind(t *testing.T) {
	withRig(t, tracking.Options{}, func(t *testing.T, r *rig) {
		r.usePlaces(topic{isOneConfig: true})
		job := r.enqueue("billing", r.newPublish("j"))
		r.ran("billing", job, core.OutcomeSuccess)
		testenv.Must(t, r.Remove(r.ctx, "j"))
		r.maintainAt(time.Now().Add(3 * day))
		r.wantDroppedIn("mail", job, true)
		r.ran("mail", job, core.OutcomeDiscarded)
		r.wantGone("j")
	})
}

func TestWaitOutlastsTheBacklogOfASubscriber(t *testing.T) {
	withRig(t, tracking.Options{}, func(t *testing.T, r *rig) {
		r.usePlaces(topic{isOneConfig: true})
		job := r.enqueue("billing", r.newPublish("j"))
		time.AfterFunc(time.Minute, func() { r.ran("mail", job, core.OutcomeSuccess) })
		testenv.Must(t, errorOf(r.In("mail").Wait(r.ctx, "j")))

		r.Published(r.ctx, "billing", core.Outgoing{Job: r.newPublish("delayed"), Delay: time.Hour})
		wantError(t, errorOf(r.In("mail").Wait(r.ctx, "delayed")), tracking.ErrNotFound)
	})
}

func TestASharedRecordOfAnEarlierReleaseServesTheNamedSubscriber(t *testing.T) {
	withRig(t, tracking.Options{}, func(t *testing.T, r *rig) {
		job := r.enqueue("billing", r.newPublish("j"))
		r.ran("billing", job, core.OutcomeDead)
		r.ran("mail", job, core.OutcomeSuccess)
		cancelled := r.enqueue("billing", r.newPublish("cancelled"))
		testenv.Must(t, r.Cancel(r.ctx, "cancelled"))

		r.usePlaces(topic{isOneConfig: true})
		r.wantDroppedIn("mail", cancelled, true)
		for _, name := range []string{"billing", "mail"} {
			testenv.Must(t, r.In(name).Republish(r.ctx, "j", func(_ context.Context, current tracking.Job, _ *core.Job) error {
				equal(t, "process of the retry", current.Process, name)
				return nil
			}))
		}
	})
}
