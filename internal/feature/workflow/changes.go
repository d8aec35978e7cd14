package workflow

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/smallsort"
	"github.com/goconsumer/consumer/internal/engineapi/jobrun"
	"github.com/goconsumer/consumer/internal/feature/workflow/model"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/shared/jobrecord"
)

func (w *Workflows) answerChange(kind host.ChangeKind) host.Answer {
	reruns := &rerunCheck{workflows: w}
	switch kind {
	case host.Cancel:
		return host.Answer{Prepare: w.failCancelled}
	case host.Retry, host.Reschedule:
		return host.Answer{Check: reruns.check, Prepare: raiseRevisions, Commit: w.followReplacements}
	case host.Replay, host.Edit:
		return host.Answer{Check: reruns.check}
	case host.Move:
		return host.Answer{Commit: w.followMove}
	case host.Empty:
		e := &emptying{Workflows: w, held: map[model.JobRef]bool{}}
		return host.Answer{Check: e.spareHeld, Prepare: e.fail, Finish: e.publishHeld}
	case host.Erase:
		return host.Answer{Prepare: w.failErased, Search: w.eraseByFilter}
	}
	return host.Answer{}
}

// stepsOf returns the jobs of a batch that are steps.
func stepsOf(c *host.Change) []*host.ChangedJob {
	return slices.DeleteFunc(slices.Clone(c.Jobs), func(job *host.ChangedJob) bool { return !isStep(job.Old) })
}

// failCancelled leaves a running step to its worker.
func (w *Workflows) failCancelled(ctx context.Context, c *host.Change) error {
	var events []model.Event
	for _, job := range c.Jobs {
		r, ok := refOf(job.Old.ID)
		if ok && !job.MayBeRunning {
			events = append(events, failure(model.JobRef{Ref: r}, model.EventCancelled, jobrun.ReasonCancelled, jobrun.ErrCancelled.Error()))
		}
	}
	return w.driver.record(ctx, "", events)
}

func raiseRevisions(_ context.Context, c *host.Change) error {
	for _, job := range stepsOf(c) {
		raiseRevision(job.New)
	}
	return nil
}

// raiseRevision lets a job take the place of its step's present one.
func raiseRevision(job *core.Job) {
	_ = job.Meta.Set(revisionMember, strconv.AppendInt(nil, storedRevision(job)+1, 10)) // a number is valid JSON
}

// followReplacements fails the change of a step that it cannot record, because cancelling the old job would fail that
// step. The first of its two jobs then runs.
func (w *Workflows) followReplacements(ctx context.Context, c *host.Change) error {
	err := w.driver.record(ctx, "", queuedEvents(c, model.EventReplaced, ""))
	for _, job := range stepsOf(c) {
		job.Err = err
	}
	return nil
}

func (w *Workflows) followMove(ctx context.Context, c *host.Change) error {
	if c.Place != host.InQueue || w.StateConfig().State == nil {
		return nil
	}
	return w.driver.record(ctx, c.Target, queuedEvents(c, model.EventMoved, c.Target))
}

// queuedEvents returns an event for each step whose new job is now at the broker.
func queuedEvents(c *host.Change, kind model.EventKind, value string) (events []model.Event) {
	for _, job := range stepsOf(c) {
		queued := &model.QueuedJob{Delay: job.Delay, Attempt: job.New.Attempt}
		events = append(events, model.Event{JobRef: jobRefOf(job.New), Kind: kind, Queued: queued, Value: value})
	}
	return events
}

// droppedEvents returns what a worker would record on dropping the messages of steps.
func droppedEvents(c *host.Change, reason, cause string) (events []model.Event) {
	for _, job := range stepsOf(c) {
		step := jobRefOf(job.Old)
		events = append(events, failure(step, model.EventCancelled, reason, cause), model.Event{JobRef: step, Kind: model.EventDropped})
	}
	return events
}

func (w *Workflows) failErased(ctx context.Context, c *host.Change) error {
	if slices.ContainsFunc(c.Jobs, func(job *host.ChangedJob) bool { return IsStepID(job.Old.ID) }) {
		c.Erasure.NoteKept("a workflow keeps the payloads, results and errors of its steps until it expires, or until workflows rm")
	}
	if c.Place != host.InQueue {
		return nil
	}
	return w.driver.record(ctx, c.Process, droppedEvents(c, jobrun.ReasonCancelled, jobrun.ErrCancelled.Error()))
}

// emptying fails the steps of jobs that are deleted from one queue. That releases cleanup steps, of
// which those for the same process are held until the end, or they would be deleted too.
type emptying struct {
	*Workflows
	held map[model.JobRef]bool
}

var errPublishedLater = errors.New("the step is published again when the queue is empty")

// spareHeld keeps the other features from ending a held step. A host publishes one when its lease expires, so a slow
// operation can meet it.
func (e *emptying) spareHeld(_ context.Context, c *host.Change) error {
	for _, job := range stepsOf(c) {
		if e.held[jobRefOf(job.Old)] {
			job.Err = errPublishedLater
		}
	}
	return nil
}

func (e *emptying) fail(ctx context.Context, c *host.Change) error {
	hold := func(next *model.Effects) {
		for _, step := range next.Released[c.Process] {
			e.held[step.JobRef] = true
		}
		delete(next.Released, c.Process)
	}
	events := droppedEvents(c, jobrecord.ReasonEmptied, "its queue was emptied")
	err := e.driver.recordWith(ctx, c.Process, events, func(first model.Effects) { e.driver.driveWith(ctx, first, hold) })
	if err != nil {
		return fmt.Errorf("fail workflow steps: %w", err)
	}
	return nil
}

// publishHeld leaves the steps to the hosts after an error, which the store logs.
func (e *emptying) publishHeld(ctx context.Context, c *host.Change) {
	var events []model.Event
	held := slices.Collect(maps.Keys(e.held))
	smallsort.Stable(held, compareJobs)
	for _, job := range held {
		events = append(events, model.Event{JobRef: job, Kind: model.EventDeleted})
	}
	_ = e.driver.recordWith(ctx, c.Process, events, func(first model.Effects) { e.driver.drive(ctx, first) })
}

func compareJobs(a, b model.JobRef) int {
	return cmp.Or(cmp.Compare(a.Run, b.Run), cmp.Compare(a.Index, b.Index))
}
