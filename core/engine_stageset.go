package core

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"
)

// stageRetryDelay is the time until a stage is called again after an error.
const stageRetryDelay = 250 * time.Millisecond

// stageSet calls the stages of an engine with their tickets. It has no mutable state.
type stageSet struct {
	settings *settings
	list     []*Stage
	volatile []int    // positions in list of the Volatile stages
	watchers []*Stage // the stages that have Ended
}

func newStageSet(s *settings) *stageSet {
	set := &stageSet{settings: s}
	for _, x := range s.Extensions {
		if x.Stage == nil {
			continue
		}
		if x.Stage.Volatile && x.Stage.Applies != nil {
			set.volatile = append(set.volatile, len(set.list))
		}
		if x.Stage.Ended != nil {
			set.watchers = append(set.watchers, x.Stage)
		}
		set.list = append(set.list, x.Stage)
	}
	return set
}

// issueTickets gives a task its admission state, unless it has one.
func (s *stageSet) issueTickets(t *task) {
	if t.admissionState != nil {
		return
	}
	t.admissionState = &admissionState{tickets: make([]Ticket, len(s.list))}
	for i := range t.tickets {
		t.tickets[i].task = t
	}
}

// assign finds the stages that apply to a decoded task.
func (s *stageSet) assign(t *task) {
	for i, stage := range s.list {
		if stage.Applies == nil || stage.Applies(t.job) {
			s.include(t, i)
		}
	}
}

// reassign adds the volatile stages that have come to apply to a task, and reports whether there is one.
func (s *stageSet) reassign(t *task) (added bool) {
	for _, i := range s.volatile {
		if !t.hasStage(i) && s.list[i].Applies(t.job) {
			s.include(t, i)
			added = true
		}
	}
	return added
}

func (s *stageSet) include(t *task, stage int) {
	s.issueTickets(t)
	t.staged = true
	t.tickets[stage].applies = true
}

// begin reports whether each stage lets a task start.
func (s *stageSet) begin(t *task) bool {
	for i, stage := range s.list {
		if stage.Begin != nil && t.hasStage(i) && !stage.Begin(&t.tickets[i]) {
			return false
		}
	}
	return true
}

// ended shows the decision of a task that has run to the stages, and returns the first Wait, or nil.
func (s *stageSet) ended(t *task) (first *Wait) {
	if len(s.watchers) == 0 {
		return nil
	}
	defer func() {
		if v := recover(); v != nil {
			s.settings.logPanic("stage.panic", v)
		}
	}()
	run := Run{Job: t.job, Started: t.ctx.run.started, Decision: &t.decision}
	if t.ctx.run.bulk != nil {
		run.Bulk = t.ctx.run.tasks[0].arrival + 1
	}
	if t.decision.Outcome != OutcomeSuccess {
		run.MaxAttempts = t.expectedAttempts()
	}
	for _, stage := range s.watchers {
		first = cmp.Or(first, stage.Ended(run))
	}
	return first
}

func (t *task) hasStage(stage int) bool { return t.staged && t.tickets[stage].applies }

// isUnpaced reports whether an Unpaced stage applies to the task.
func (s *stageSet) isUnpaced(t *task) bool {
	for i, stage := range s.list {
		if stage.Unpaced && t.hasStage(i) {
			return true
		}
	}
	return false
}

// attach lets each stage wake its waiting jobs.
func (s *stageSet) attach(wake func(stage int, key string)) {
	for i, stage := range s.list {
		if stage.Attach != nil {
			stage.Attach(func(key string) { wake(i, key) })
		}
	}
}

// stageCall is the time of one Stage.Admit.
type stageCall struct {
	took    time.Duration
	endedAt time.Time
}

func (c stageCall) isStale() bool { return !c.endedAt.IsZero() && time.Since(c.endedAt) > admissionTTL }

// admit runs Admit of the stages in [from, to), and notes the calls with tickets in calls.
func (s *stageSet) admit(ctx context.Context, from, to int, tasks []*task, calls []stageCall) error {
	return s.callRange(from, to, tasks, func(stage *Stage, tickets []*Ticket) error {
		began := time.Now()
		err := admitTickets(ctx, stage, tickets)
		if len(tickets) > 0 && stage.Admit != nil {
			now := time.Now()
			calls[slices.Index(s.list, stage)] = stageCall{took: now.Sub(began), endedAt: now}
		}
		return err
	})
}

// admitTickets makes the jobs wait after an error or a panic.
func admitTickets(ctx context.Context, stage *Stage, tickets []*Ticket) error {
	if stage.Admit == nil {
		return nil
	}
	for _, ticket := range tickets {
		ticket.rejected = nil
		ticket.wait = nil
	}
	undecided := tickets
	defer func() { makeWait(undecided) }()
	err := stage.Admit(ctx, tickets)
	if err == nil {
		undecided = nil
	}
	return err
}

// makeWait is for the tickets of a call that has failed.
func makeWait(tickets []*Ticket) {
	for _, ticket := range tickets {
		ticket.Wait(Wait{Reason: "store unavailable", Retry: stageRetryDelay})
	}
}

// readmit gives an admitted task a new answer of one stage. A stage with Recheck keeps what it has granted.
func (s *stageSet) readmit(ctx context.Context, index int, t *task) error {
	return s.call(index, []*task{t}, func(stage *Stage, tickets []*Ticket) error {
		if stage.Recheck != nil {
			return stage.Recheck(ctx, tickets)
		}
		if stage.Release != nil {
			stage.Release(ctx, tickets)
		}
		return admitTickets(ctx, stage, tickets)
	})
}

// release runs Release of the stages from the given one on.
func (s *stageSet) release(ctx context.Context, from int, tasks []*task) {
	if len(tasks) == 0 {
		return
	}
	_ = s.callRange(from, len(s.list), tasks, func(stage *Stage, tickets []*Ticket) error { // a panic is logged
		if stage.Release != nil {
			stage.Release(ctx, tickets)
		}
		return nil
	})
}

// postpone returns the delays that a stage proposes for tasks that it has refused, or nil.
func (s *stageSet) postpone(ctx context.Context, index int, tasks []*task) (delays []time.Duration) {
	_ = s.call(index, tasks, func(stage *Stage, tickets []*Ticket) error { // a panic is logged
		if stage.Postpone != nil {
			delays = stage.Postpone(ctx, tickets)
		}
		return nil
	})
	return delays
}

func (s *stageSet) recheck(ctx context.Context, tasks []*task) error {
	return s.callRange(0, len(s.list), tasks, func(stage *Stage, tickets []*Ticket) error {
		if stage.Recheck == nil || len(tickets) == 0 {
			return nil
		}
		return stage.Recheck(ctx, tickets)
	})
}

func (s *stageSet) complete(ctx context.Context, tasks []*task) {
	_ = s.callRange(0, len(s.list), tasks, func(stage *Stage, tickets []*Ticket) error { // a panic is logged
		if stage.Complete != nil && len(tickets) > 0 {
			stage.Complete(ctx, tickets)
		}
		return nil
	})
}

func (s *stageSet) watchesRetries() bool {
	return slices.ContainsFunc(s.list, func(stage *Stage) bool { return stage.Cancelled != nil || stage.Resumed != nil })
}

// call calls fn with one stage's tickets, and turns a panic into an error. A stage that applies to
// some jobs only is not called without tickets.
func (s *stageSet) call(index int, tasks []*task, fn func(*Stage, []*Ticket) error) (err error) {
	defer func() {
		if v := recover(); v != nil {
			err = fmt.Errorf("panic: %v", v)
			s.settings.logPanic("stage.panic", v)
		}
	}()
	tickets := make([]*Ticket, 0, len(tasks))
	for _, t := range tasks {
		if t.hasStage(index) {
			tickets = append(tickets, &t.tickets[index])
		}
	}
	stage := s.list[index]
	if len(tickets) == 0 && stage.Applies != nil {
		return nil
	}
	return fn(stage, tickets)
}

// callRange is call for the stages in [from, to), concurrently.
func (s *stageSet) callRange(from, to int, tasks []*task, fn func(*Stage, []*Ticket) error) error {
	if from >= to {
		return nil
	}
	errs := make([]error, to)
	var others sync.WaitGroup
	for i := from + 1; i < to; i++ {
		others.Go(func() { errs[i] = s.call(i, tasks, fn) })
	}
	errs[from] = s.call(from, tasks, fn)
	others.Wait()
	return errors.Join(errs...)
}
