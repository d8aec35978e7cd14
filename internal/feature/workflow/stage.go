package workflow

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/errtext"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/engineapi/jobrun"
	"github.com/goconsumer/consumer/internal/feature/workflow/model"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/shared/duplicate"
	"github.com/goconsumer/consumer/internal/state"
)

const (
	// outageDelay is how often a step checks whether the store is back.
	outageDelay = time.Second
	// ownerDelay is how often a job checks whether another job of its step, or a cleanup step, has ended.
	ownerDelay = 250 * time.Millisecond
)

var errStoreDown = host.Errorf(core.ErrUnavailable, "the state store is unavailable")

// stage takes part in the admission and completion of one process's steps. A ticket's value is its *Run.
type stage struct {
	*Workflows
	process      string
	idempotentIn *config.Process // see Run
}

func (s stage) hooks() *core.Stage {
	return &core.Stage{
		Applies: isStep, Unpaced: true, Admit: s.admit, Release: s.release, Commit: s.commit, Complete: s.complete,
		Recheck: s.recheck, Cancelled: s.cancelled, WorkKey: workKey,
	}
}

// workKey is equal for a step's job and the copies that reconciliation publishes.
func workKey(job *core.Job) string { return fmt.Sprint(job.ID, " ", jobRefOf(job).Revision) }

func (s stage) runOf(ticket *core.Ticket) *Run {
	if ticket.Value == nil {
		job := ticket.Job()
		ticket.Value = &Run{workflows: s.Workflows, JobRef: jobRefOf(job), job: job, ticket: ticket, owner: state.NewOwner(), idempotentIn: s.idempotentIn}
	}
	return ticket.Value.(*Run)
}

// admit leases steps, and rejects the jobs that must not run. It returns no error, which would also
// stop the jobs that are no steps.
func (s stage) admit(ctx context.Context, tickets []*core.Ticket) error {
	st, openErr := s.open()
	s.poller.noteUse()
	var others []*Run
	for _, ticket := range tickets {
		r := s.runOf(ticket)
		if owner, ok := s.driver.early.use(s.process, r.JobRef); ok {
			r.owner = owner
			r.mayOwn = true
			s.runs.register(st, []*Run{r})
		} else {
			others = append(others, r)
		}
	}
	for part := range slices.Chunk(others, model.CallSteps) {
		if openErr == nil && st.Up(ctx) && !st.InGrace() && s.admitPart(ctx, st, part) == nil {
			continue
		}
		for _, r := range part {
			if errors.Is(openErr, errors.ErrUnsupported) {
				r.refusal = model.RefusedMissing
				r.ticket.Reject(core.Fail(openErr))
			} else {
				r.ticket.Wait(core.Wait{Reason: "store unavailable", Key: "store", Retry: outageDelay, Stay: true})
			}
		}
	}
	return nil
}

func (s stage) admitPart(ctx context.Context, st model.Store, runs []*Run) error {
	deliveries := make([]model.Delivery, len(runs))
	for i, r := range runs {
		r.refusal = ""
		r.mayOwn = true
		redelivered := r.ticket.Redelivered()
		deliveries[i] = model.Delivery{JobRef: r.JobRef, Owner: r.owner, Replayed: r.job.Meta.Replayed() > 0, Redelivered: redelivered}
	}
	e, err := st.Admit(ctx, s.process, deliveries)
	if err != nil {
		return err
	}
	for _, refused := range e.Refusals {
		runs[refused.Position].refuse(refused)
	}
	s.runs.register(st, slices.DeleteFunc(slices.Clone(runs), func(r *Run) bool { return !r.mayOwn }))
	s.driver.driveLater(e)
	return nil
}

// refuse makes a job wait, or gives it its outcome.
func (r *Run) refuse(refused model.Refusal) {
	id := model.Quote(r.job.Meta.String(idMember))
	r.mayOwn = false
	switch refused.Why {
	case model.RefusedOwned:
		r.ticket.Wait(core.Wait{Reason: "step runs elsewhere", Key: r.job.ID, Retry: ownerDelay})
		return
	case model.RefusedResuming:
		r.ticket.Wait(core.Wait{Reason: "workflow cleanup runs", Key: r.Run, Retry: ownerDelay})
		return
	case model.RefusedStopped:
		r.ticket.Reject(jobrun.ErrCancelled)
	case model.RefusedMissing:
		r.ticket.Reject(core.Fail(fmt.Errorf("workflow %s is not in the state store: it was removed, its retention has passed, or the store has lost it or is another one", id)))
	case model.RefusedSucceeded:
		r.ticket.Reject(core.Discard(&duplicate.Error{JobID: r.job.ID}))
	case model.RefusedDead: // its worker may have crashed before it stored the dead letter
		r.ticket.Reject(core.Fail(errors.New(refused.Ended.Err)))
	case model.RefusedHandled:
		r.ticket.Reject(core.Discard(fmt.Errorf("this step of workflow %s has failed, and a fallback takes its place", id)))
	case model.RefusedEnded:
		r.ticket.Reject(core.Discard(fmt.Errorf("this step of workflow %s has already failed or was cancelled", id)))
	default:
		r.ticket.Reject(core.Discard(fmt.Errorf("superseded by a later job for this step of workflow %s", id)))
	}
	r.refusal = refused.Why
}

// release ends the leases of steps that have to wait after all.
func (s stage) release(ctx context.Context, tickets []*core.Ticket) {
	s.runs.unregister(tickets)
	var events []model.Event
	for _, ticket := range tickets {
		r := s.runOf(ticket)
		if r.mayOwn {
			r.mayOwn = false
			events = append(events, model.Event{JobRef: r.JobRef, Owner: r.owner, Kind: model.EventReturned, Queued: &model.QueuedJob{Attempt: r.job.Attempt}})
		}
	}
	s.driver.recordIfUp(ctx, s.process, events)
}

// recheck cancels the steps of a bulk batch whose workflows were cancelled while it filled.
func (s stage) recheck(ctx context.Context, tickets []*core.Ticket) error {
	cancelled, err := s.areCancelled(ctx, tickets)
	for i, ticket := range tickets {
		if cancelled[i] {
			ticket.Cancel()
		}
	}
	return err
}

func (s stage) cancelled(ctx context.Context, tickets []*core.Ticket) []bool {
	cancelled, _ := s.areCancelled(ctx, tickets) // the engine asks again
	return cancelled
}

func (s stage) areCancelled(ctx context.Context, tickets []*core.Ticket) ([]bool, error) {
	cancelled, deliveries := make([]bool, len(tickets)), make([]model.Delivery, len(tickets))
	for i, ticket := range tickets {
		deliveries[i].JobRef = jobRefOf(ticket.Job())
	}
	err := s.runs.check(ctx, deliveries, func(position int) { cancelled[position] = true })
	return cancelled, err
}

// commit stores the final outcomes.
func (s stage) commit(ctx context.Context, tickets []*core.Ticket) error {
	err := s.repeatChoices(ctx, s.duplicatesAmong(tickets)...)
	if err != nil {
		return err
	}
	err = s.restoreCommittedSkips(ctx, tickets)
	if err != nil {
		return err
	}
	err = s.recordOutcomes(ctx, tickets)
	if err != nil {
		return err
	}
	// The keys follow the outcomes, because a key has no result.
	var succeeded []*Run
	for _, ticket := range tickets {
		if ticket.Completion().Outcome == core.OutcomeSuccess {
			succeeded = append(succeeded, s.runOf(ticket))
		}
	}
	return s.markDone(ctx, succeeded...)
}

func (s stage) recordOutcomes(ctx context.Context, tickets []*core.Ticket) error {
	events := make([]model.Event, 0, len(tickets))
	for _, ticket := range tickets {
		r, end := s.runOf(ticket), ticket.Completion()
		if kind := finalEvent(end); kind != "" && r.refusal == "" {
			events = append(events, r.event(kind, end))
		}
	}
	st, err := s.open()
	switch {
	case len(events) == 0 || errors.Is(err, errors.ErrUnsupported):
		return nil
	case err != nil:
		return err
	case !st.Up(ctx):
		return errStoreDown
	case len(events) == 1: // a busy worker admits its steps in batches anyway
		return s.driver.recordAndAdmit(ctx, st, s.process, events[0])
	}
	return s.driver.record(ctx, s.process, events)
}

// finalEvent returns the event that a decision is for its step, or "" if the job will be delivered again.
func finalEvent(end core.Completion) model.EventKind {
	_, doneBefore := duplicate.DoneBy(end)
	switch {
	case end.Outcome == core.OutcomeSuccess:
		return model.EventSucceeded
	case end.Lost:
		return ""
	case end.Reason == jobrun.ReasonCrashed:
		return model.EventCrashed
	case end.Outcome == core.OutcomeDead:
		return model.EventDead
	case end.Outcome != core.OutcomeDiscarded:
		return ""
	case end.Reason == jobrun.ReasonCancelled:
		return model.EventCancelled
	case doneBefore: // idempotency has found its work done
		return model.EventSucceeded
	}
	return model.EventFailed
}

// complete tells the store when the jobs that return to the broker are due, and which withdrawn
// jobs have left it.
func (s stage) complete(ctx context.Context, tickets []*core.Ticket) {
	s.runs.unregister(tickets)
	var events []model.Event
	for _, ticket := range tickets {
		r, end := s.runOf(ticket), ticket.Completion()
		kind := finalEvent(end)
		switch {
		case kind == "" && (r.mayOwn || end.Next != nil):
			events = append(events, r.event(model.EventReturned, end))
		case kind != "" && (kind == model.EventCancelled || r.refusal != ""):
			events = append(events, model.Event{JobRef: r.JobRef, Kind: model.EventDropped})
		}
	}
	s.driver.recordIfUp(ctx, s.process, events)
}

func (r *Run) event(kind model.EventKind, end core.Completion) model.Event {
	r.mu.Lock()
	defer r.mu.Unlock()
	if kind == model.EventSucceeded && r.choiceError != nil {
		kind = model.EventFailed
		end.Error = r.choiceError.Error()
	}
	e := model.Event{JobRef: r.JobRef, Owner: r.owner, Kind: kind}
	last := model.Attempt{Number: r.job.Attempt, Started: r.started, Ended: time.Now(), Err: errtext.Cut(end.Error, maxErrorBytes)}
	if end.Started && !r.started.IsZero() {
		last.Ended = r.started.Add(end.Cost)
	}
	if kind == model.EventReturned || end.Abandoned {
		e.Queued = &model.QueuedJob{Delay: end.Delay, Attempt: cmp.Or(end.Next, r.job).Attempt, Abandoned: end.Abandoned}
	}
	switch kind {
	case model.EventSucceeded:
		e.Value = r.result
		e.Skipped = r.skipped
		last.Err = ""
	case model.EventReturned:
		if !end.Started || end.Lost {
			return e
		}
	default:
		last.Reason = cmp.Or(end.Reason, "discarded")
	}
	e.Ended = &last
	return e
}
