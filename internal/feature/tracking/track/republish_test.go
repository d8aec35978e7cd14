package track

import (
	"context"
	"testing"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/tracking"
)

// republished replaces a job of the process p, and returns the new envelope.
func (f *fixture) republished(id string) (next *core.Job) {
	f.t.Helper()
	testenv.Must(f.t, f.Republish(f.ctx, id, func(_ context.Context, _ tracking.Job, job *core.Job) error {
		next = f.enqueue("p", job)
		return nil
	}))
	return next
}

func TestRepublishKeepsTheAttemptsOfAWaitingJobAndResetsThoseOfAFinishedOne(t *testing.T) {
	withRig(t, tracking.Options{}, func(t *testing.T, r *rig) {
		for outcome, want := range map[core.Outcome]int{core.OutcomeRequeued: 3, core.OutcomeReleased: 2, core.OutcomeDead: 1} {
			job := r.enqueue("p", r.newPublish(string(outcome)))
			job.Attempt = 2
			r.ran("p", job, outcome)
			equal(t, "attempt after "+string(outcome), r.republished(job.ID).Attempt, want)
		}
	})
}

func TestJobCannotBeCancelledWhileItIsRepublished(t *testing.T) {
	withRig(t, tracking.Options{}, func(t *testing.T, r *rig) {
		r.enqueue("p", r.newPublish("j"))
		testenv.Must(t, r.Republish(r.ctx, "j", func(ctx context.Context, _ tracking.Job, job *core.Job) error {
			wantError(t, r.Cancel(ctx, "j"), tracking.ErrWrongState)
			r.enqueue("p", job)
			return nil
		}))
		testenv.Must(t, r.Cancel(r.ctx, "j"))
	})
}

func TestRepublishWaitsThroughAShortOutageToCancelTheOldPublish(t *testing.T) {
	withRig(t, tracking.Options{}, func(t *testing.T, r *rig) {
		old := r.enqueue("p", r.newPublish("j"))
		testenv.Must(t, r.Republish(r.ctx, "j", func(ctx context.Context, _ tracking.Job, job *core.Job) error {
			r.backend.fail("Modify")
			time.AfterFunc(time.Second, func() { r.backend.fail() })
			r.Published(ctx, "p", core.Outgoing{Job: job})
			return nil
		}))
		r.wantDropped([]*core.Job{old}, true)
	})
}

func TestRepublishSucceedsIfTheRecordExpiresMeanwhile(t *testing.T) {
	withRig(t, tracking.Options{Retention: time.Second}, func(t *testing.T, r *rig) {
		r.ran("p", r.newPublish("j"), core.OutcomeDead)
		testenv.Must(t, r.Republish(r.ctx, "j", func(context.Context, tracking.Job, *core.Job) error {
			time.Sleep(5 * time.Second)
			return nil
		}))
		r.wantGone("j")
	})
}

func TestRepublishAllReportsARecordThatExpiresBeforeItIsLoaded(t *testing.T) {
	withRig(t, tracking.Options{Retention: time.Second}, func(t *testing.T, r *rig) {
		r.ran("p", r.newPublish("j"), core.OutcomeDead)
		refs, _ := r.selected(tracking.Selection{All: true})
		r.delayLoads(5 * time.Second)
		errs, err := r.RepublishAll(r.ctx, refs, nil)
		testenv.Must(t, err)
		wantError(t, errs[0], tracking.ErrNotFound)
	})
}

// delayLoads leaves time for a change between the first read of a record and that of its envelope.
func (r *rig) delayLoads(d time.Duration) {
	r.backend.before(func(method string) error {
		if method == "Load" {
			time.Sleep(d)
		}
		return nil
	})
}

func TestAJobThatIsReplacedInAWorkersHandsRecordsNoAttempt(t *testing.T) {
	// The engine repeats three slow admissions, and starts the job after the fourth.
	slow := core.Extension{Stage: &core.Stage{Admit: func(_ context.Context, tickets []*core.Ticket) error {
		time.Sleep(time.Duration(len(tickets)) * time.Second)
		return nil
	}}}
	withSystem(t, tracking.Options{}, answer, func(t *testing.T, s *system) {
		s.publish("j", 0, nil)
		s.after(3200*time.Millisecond, "j", tracking.StateInactive)
		testenv.Must(t, s.Republish(s.ctx, "j", func(ctx context.Context, current tracking.Job, next *core.Job) error {
			equal(t, "reason", s.after(time.Second, "j", tracking.StateInactive).Reason, reasonBeingChanged)
			return s.republish(ctx, current, next)
		}))
		equal(t, "outcomes", outcomes(s.after(time.Minute, "j", tracking.StateComplete)), []core.Outcome{core.OutcomeSuccess})
		equal(t, "handler calls", s.calls.Load(), 1)
	}, slow)
}
