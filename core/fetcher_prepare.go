package core

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/goconsumer/consumer/internal/fault"
)

// decideAtOnce prepares a task, and reports whether it was decided without a slot.
func (f *fetcher) decideAtOnce(t *task) bool {
	decision, decided := f.prepare(t)
	if decided {
		f.decide(t, decision)
	}
	return decided
}

// prepare decodes a task and finds its stages and its handler. It returns a decision for a job
// that is malformed, too large, expired or unregistered, or that has crashed too often.
func (f *fetcher) prepare(t *task) (d Decision, decided bool) {
	job, err := f.decoder.decode(t.delivery)
	if fault.At(fault.EngineDecoded) != nil {
		return released(), true
	}
	if err == nil { // also if it is too large, so that its dead letter can be replayed
		t.job = job
		t.readCrashCounts(f.gate)
		f.stages.assign(t)
	}
	size := len(t.delivery.Body)
	if size > f.settings.MaxSize {
		return dead(ReasonTooLarge, fmt.Sprintf("body has %d bytes, max_size is %d", size, f.settings.MaxSize)), true
	}
	if err != nil {
		return dead(ReasonMalformed, err.Error()), true
	}

	f.reportIgnoredPriority(t)
	handler, pattern := f.settings.Handlers.Lookup(job.Type)
	if handler != nil {
		t.handler = handler
		t.pattern = pattern
	}
	if d, ok := f.settings.policy.Before(t.job, time.Now()); ok {
		return d, true
	}
	if handler == nil {
		return f.settings.policy.Unregistered(t.job), true
	}
	f.assignBulk(t)
	return Decision{}, false
}

// reportIgnoredPriority emits EventPriorityIgnored for the first delivery of a job.
func (f *fetcher) reportIgnoredPriority(t *task) {
	priority, set := t.job.Meta.Priority()
	ignored := set && priority != PriorityNormal && f.settings.Binding.Priority == PriorityNone
	if ignored && t.job.Attempt <= 1 && t.job.Meta.Deferred() == 0 {
		f.events.emitTask(EventPriorityIgnored, t, nil)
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
				f.decide(t, rejected(t, errs[i]))
			} else {
				passed = append(passed, t)
			}
		}
		tasks = passed
	}
	return tasks
}

func (f *fetcher) callCheck(ctx context.Context, check BatchCheck, tasks []*task) []error {
	defer func() {
		if v := recover(); v != nil {
			f.settings.logPanic("check.panic", v)
		}
	}()
	jobs := make([]*Job, len(tasks))
	for i, t := range tasks {
		jobs[i] = t.job
	}
	return check(ctx, jobs)
}

// rejected is the decision for a job that a check or a stage has ended with err.
func rejected(t *task, err error) Decision {
	if errors.Is(err, ErrCancelled) {
		return cancelled()
	}
	return t.settings.policy.After(t.job, ResultOf(err))
}
