package workflow

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/state"
	"github.com/goconsumer/consumer/internal/state/duplicate"
)

// A choice is the set of steps that a successful run has skipped. A step that idempotency finds done does
// not run, so it repeats the choice of the job that has done its work. That job's workflow may be deleted
// by then. The choice is therefore a done key of its own, which has the names in place of a job id.

const (
	// choiceMargin lets a choice outlast its idempotency key, which is marked done later.
	choiceMargin = time.Hour
	// choiceSeparator is in no name of a step.
	choiceSeparator = "\n"
)

// choiceKey names the choice that the job doneBy has made under the idempotency key of this run.
func (r *Run) choiceKey(doneBy string) string {
	return state.Key("skips", doneBy, r.job.Meta.Text("idempotencyKey"))
}

// saveChoices is for runs that have succeeded. It must come before their idempotency keys are marked done.
func (w *Workflows) saveChoices(ctx context.Context, runs ...*Run) error {
	var claims []state.Claim
	for _, r := range runs {
		r.mu.Lock()
		names := strings.Join(r.skippedNames, choiceSeparator)
		r.mu.Unlock()
		if names != "" && r.idempotencyTTL > 0 {
			claims = append(claims, state.Claim{Key: r.choiceKey(r.job.ID), JobID: names, TTL: r.idempotencyTTL + choiceMargin})
		}
	}
	if len(claims) == 0 {
		return nil
	}
	shared, err := w.service.State()
	if err != nil {
		return err
	}
	return shared.Finish(ctx, claims...)
}

// repeatChoices gives each step whose work a step has done before the skips of that one.
func (s stage) repeatChoices(ctx context.Context, tickets []*core.Ticket) error {
	var claims []state.Claim
	runsByKey := map[string][]*Run{}
	for _, ticket := range tickets {
		r := s.runOf(ticket)
		doneBy, _ := duplicate.DoneBy(ticket.Completion())
		if !IsStepID(doneBy) || r.refusal != "" || r.hasRepeatedChoice {
			continue
		}
		key := r.choiceKey(doneBy)
		if runsByKey[key] == nil {
			claims = append(claims, state.Claim{Key: key, Owner: r.owner})
		}
		runsByKey[key] = append(runsByKey[key], r)
	}
	if len(claims) == 0 {
		return nil
	}
	shared, err := s.service.State()
	if err != nil {
		return err
	}
	// A key is read by asking for it. The lease of one that does not exist ends at once.
	choices, err := shared.Acquire(ctx, time.Millisecond, claims...)
	if err != nil {
		return err
	}
	for i, choice := range choices {
		for _, r := range runsByKey[claims[i].Key] {
			err = r.repeatChoice(ctx, choice.JobID)
			if err != nil {
				return err
			}
		}
	}
	return nil
}

// repeatChoice sets choiceError if the choice does not fit this workflow.
func (r *Run) repeatChoice(ctx context.Context, choice string) error {
	names := slices.DeleteFunc(strings.Split(choice, choiceSeparator), func(name string) bool { return name == "" })
	err := r.addSkipped(ctx, names)
	if errors.Is(err, host.ErrInvalid) {
		r.choiceError = fmt.Errorf("a job with the same idempotency key has succeeded and has skipped steps, but this step %w", err)
		err = nil
	}
	r.hasRepeatedChoice = err == nil
	return err
}
