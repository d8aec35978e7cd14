package core

import (
	"context"
	"errors"
	"time"

	"github.com/goconsumer/consumer/internal/base/fault"
	"github.com/goconsumer/consumer/internal/base/slicex"
	"github.com/goconsumer/consumer/internal/engineapi/eventkind"
	"github.com/goconsumer/consumer/internal/engineapi/jobrun"
)

// prepareAll decodes tasks, decides those that need no slot and returns the others. The error is that of decodeAll.
func (f *fetcher) prepareAll(ctx context.Context, tasks []*task) (runnable []*task, err error) {
	tasks, err = f.decodeAll(ctx, tasks)
	// After an interrupt, a count that the witness has not corrected could still end a job.
	f.engine.countCrashes(context.WithoutCancel(ctx), tasks)
	runnable = tasks[:0]
	var ended []*task
	now := time.Now()
	for _, t := range tasks {
		decision, decided := f.prepare(t, now)
		if decided {
			t.decision = decision
			ended = append(ended, t)
		} else {
			runnable = append(runnable, t)
		}
	}
	f.options.seeKeys(runnable)
	// A dead letter gets the checkpoint, and the store's copy is deleted.
	f.settings.restoreCheckpoints(context.WithoutCancel(ctx), ended)
	for _, t := range ended {
		f.reportOversize(ctx, t)
		f.engine.decide(t, t.decision)
	}
	return runnable, err
}

// decodeAll returns the tasks that are decoded or malformed. If one cannot be decoded now, it requeues that task
// and the later ones of its lane, which keeps their order. If the source cannot pause that lane, it requeues all
// later ones and returns why.
func (f *fetcher) decodeAll(ctx context.Context, tasks []*task) (decoded []*task, err error) {
	decoded = tasks[:0]
	// growth counts the bytes that decoding has added to the batch. The budget could not foresee them.
	growth := 0
	for len(tasks) > 0 {
		t := tasks[0]
		if growth > f.settings.MaxSize {
			f.requeueUndecoded(tasks)
			break
		}
		job, isNew, err := f.settings.jobOf(ctx, t.delivery)
		isLater := errors.Is(err, ErrDecodeLater)
		if isLater && ctx.Err() != nil { // an interrupt says nothing about the decoder
			f.requeueUndecoded(tasks)
			break
		}
		if isLater {
			others, isHeld := f.holdLaneOf(tasks, err)
			if !isHeld {
				f.requeueUndecoded(tasks)
				return decoded, err
			}
			tasks = others
			continue
		}
		tasks = tasks[1:]
		delete(f.held, t.delivery.Lane)
		t.job = job
		t.isNew = isNew
		t.malformed = err
		if size := t.size(); size > len(t.delivery.Body) {
			growth += size - len(t.delivery.Body)
			f.bodySize.Store(max(f.bodySize.Load(), int64(size)))
		}
		decoded = append(decoded, t)
	}
	return decoded, nil
}

func (f *fetcher) requeueUndecoded(tasks []*task) {
	for _, t := range tasks {
		t.quiet = true // every try requeues them, which would flood the listeners
	}
	f.engine.requeue(tasks)
}

// jobOf parses a delivery, and copies in the counts that the driver keeps.
func (s *settings) jobOf(ctx context.Context, d *Delivery) (job *Job, isNew bool, err error) {
	job, isNew, err = s.parser.parse(ctx, d)
	if err != nil {
		return job, isNew, err
	}
	if d.Attempt > 0 {
		job.Attempt = d.Attempt
		job = d.withKeptCheckpoint(job)
	}
	if d.Deferred > 0 {
		job.Meta.setCount("deferred", d.Deferred)
	}
	if d.Crashes > 0 {
		job.Meta.setCount("crashes", d.Crashes)
	}
	return job, isNew, nil
}

// prepare finds the stages and the handler of a parsed task. It returns a decision for a job that is
// malformed, too large, expired, unregistered or not due, or that has crashed too often.
func (f *fetcher) prepare(t *task, now time.Time) (d Decision, decided bool) {
	if fault.At(fault.EngineDecoded) != nil {
		return released(), true
	}
	policy := &f.settings.policy
	// A job that is too large gets its stages too, so that its dead letter can be replayed.
	if t.malformed == nil {
		if ignores(f.settings.IgnoreTypes, t.job.Type) {
			if !t.isNew { // A copy from a topic has a record, and may hold a unique key.
				f.stages.assign(t)
			}
			return ignored(t.job), true
		}
		handler, pattern := f.settings.Handlers.Lookup(t.job.Type)
		if handler == nil && t.isNew && policy.skips(t.job) { // no feature has seen it, and none needs to
			if d := t.decideUnregistered(); d.Verdict == VerdictDone {
				return d, true
			}
		}
		if handler != nil {
			t.handler = handler
			t.pattern = pattern
		}
		t.judgeCrashCounts()
		f.stages.assign(t)
	}
	size := sizeOf(t.job, t.delivery.Body)
	if size > f.settings.MaxSize {
		return dead(jobrun.ReasonTooLarge, tooLargeText(size, f.settings.MaxSize)), true
	}
	if t.malformed != nil {
		return dead(jobrun.ReasonMalformed, t.malformed.Error()), true
	}

	if t.delivery.Finished { // it is still admitted, so that the stages record its success
		t.handler = alreadyFinished
		return Decision{}, false
	}
	f.reportIgnoredPriority(t)
	f.options.see(t)
	if d, ok := policy.Before(t.job, now); ok {
		return d, true
	}
	if t.suspect && t.job.Meta.Crashes() > t.maxCrashes() {
		return crashed(t.job), true
	}
	// An envelope is delayed by its publisher. Another program's message only says when it is due.
	if t.job.isFreshlyDecoded() && t.job.Meta.known.dueAt > now.UnixMilli() {
		t.isEarly = true
		return postponed(t.job, time.UnixMilli(t.job.Meta.known.dueAt).Sub(now), "not due yet"), true
	}
	if t.handler == nil {
		return t.decideUnregistered(), true
	}
	f.engine.assignBulk(t)
	return Decision{}, false
}

// reportIgnoredPriority emits eventkind.PriorityIgnored for the first delivery of a job.
func (f *fetcher) reportIgnoredPriority(t *task) {
	priority, set := t.job.Meta.Priority()
	isIgnored := set && priority != PriorityNormal && f.settings.Binding.Priority == PriorityNone
	if isIgnored && t.job.Attempt <= 1 && t.job.Meta.Deferred() == 0 {
		f.events.emitTask(eventkind.PriorityIgnored, t, nil)
	}
}

// check runs the batch checks, decides the tasks that they reject and returns the others.
func (f *fetcher) check(ctx context.Context, tasks []*task) []*task {
	for _, x := range f.settings.Extensions {
		if x.Check == nil || len(tasks) == 0 {
			continue
		}
		errs := f.callCheck(ctx, x.Check, tasks)
		passed := tasks[:0]
		for i, t := range tasks {
			if i < len(errs) && errs[i] != nil {
				f.engine.decide(t, rejected(t, errs[i]))
			} else {
				passed = append(passed, t)
			}
		}
		tasks = passed
	}
	return tasks
}

func (f *fetcher) callCheck(ctx context.Context, check func(context.Context, []*Job) []error, tasks []*task) []error {
	defer func() {
		if v := recover(); v != nil {
			f.settings.logPanic("check.panic", v)
		}
	}()
	jobs := slicex.Map(tasks, func(t *task) *Job { return t.job })
	return check(ctx, jobs)
}

// rejected is the decision for a job that a check or a stage has ended with err.
func rejected(t *task, err error) Decision {
	if errors.Is(err, jobrun.ErrCancelled) {
		return cancelled()
	}
	return t.settings.policy.After(t.job, ResultOf(err))
}
