package workflow

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/feature/idempotency"
	"github.com/goconsumer/consumer/internal/feature/workflow/model"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/shared/duplicate"
	"github.com/goconsumer/consumer/internal/state"
)

// A choice is the set of steps that a successful run has skipped, and whether it has added any. A step that
// idempotency finds done does not run, so it repeats the choice of the job that has done its work. That job's
// workflow may be deleted by then, or a failover may have undone its outcome. The choice is therefore the note of the key.

const (
	// choiceSeparator is in no name of a step.
	choiceSeparator = "\n"
	// addedMark stands among the names if the run has added steps. No step can have this name.
	addedMark = "\tadded steps"
)

// doneClaim reports false for a step without an idempotency key that counts.
func (r *Run) doneClaim() (_ state.Claim, counts bool) {
	if r.idempotentIn == nil {
		return state.Claim{}, false
	}
	return idempotency.DoneClaim(r.idempotentIn, r.job)
}

// markDone marks the idempotency keys of runs that have succeeded, each with its choice.
func (w *Workflows) markDone(ctx context.Context, runs ...*Run) error {
	claims := map[*Run]state.Claim{}
	var keyed []model.Ref
	for _, r := range runs {
		claim, counts := r.doneClaim()
		if !counts {
			continue
		}
		claims[r] = claim
		// Without a key of its own, a step has no duplicate but itself.
		if r.job.Meta.Text("idempotencyKey") != "" {
			keyed = append(keyed, r.Ref)
		}
	}
	if len(claims) == 0 {
		return nil
	}
	// Only the store knows of the steps that an earlier attempt or a REST call has added.
	stored, err := w.Read.stepsIfStored(ctx, keyed, model.StepParts{Added: true})
	if err != nil {
		return err
	}
	var marks []state.Claim
	for r, claim := range claims {
		r.mu.Lock()
		claim.Note = strings.Join(r.skippedNames, choiceSeparator)
		r.mu.Unlock()
		if stored[r.Ref].Added != "" {
			claim.Note += choiceSeparator + addedMark
		}
		marks = append(marks, claim)
	}
	shared, err := w.Stores.State()
	if err != nil {
		return err
	}
	return shared.Finish(ctx, marks...)
}

// stepsIfStored leaves out the steps of deleted workflows.
func (r *Reader) stepsIfStored(ctx context.Context, steps []model.Ref, wanted model.StepParts) (map[model.Ref]model.StoredStep, error) {
	byRun := map[string][]int{}
	for _, step := range steps {
		byRun[step.Run] = append(byRun[step.Run], step.Index)
	}
	found := map[model.Ref]model.StoredStep{}
	for run, indexes := range byRun {
		err := r.scan(ctx, run, union(nil, indexes), wanted, func(s model.StoredStep) bool {
			found[model.Ref{Run: run, Index: s.Index}] = s
			return true
		})
		if err != nil && !errors.Is(err, model.ErrJustDeleted) {
			return nil, err
		}
	}
	return found, nil
}

// saveLateSuccess is for a handler that may have been abandoned. Idempotency counts its success, which is never committed.
func (r *Run) saveLateSuccess(ctx context.Context) error {
	if _, counts := r.doneClaim(); !counts {
		return nil
	}
	r.mu.Lock()
	result := r.result
	r.mu.Unlock()
	if result != "" {
		err := r.workflows.driver.record(ctx, "", []model.Event{{JobRef: r.JobRef, Kind: model.EventResult, Value: result}})
		if err != nil {
			return err
		}
	}
	return r.workflows.markDone(ctx, r)
}

// duplicatesAmong returns the runs whose work a step has done before, and that have yet to repeat its choice.
func (s stage) duplicatesAmong(tickets []*core.Ticket) (runs []*Run) {
	for _, ticket := range tickets {
		r := s.runOf(ticket)
		r.doneBy, _ = duplicate.DoneBy(ticket.Completion())
		r.doneChoice = duplicate.NoteOf(ticket.Completion())
		if IsStepID(r.doneBy) && r.refusal == "" && !r.hasRepeatedChoice {
			runs = append(runs, r)
		}
	}
	return runs
}

// repeatChoices gives each duplicate the skips and the result of its original.
func (w *Workflows) repeatChoices(ctx context.Context, duplicates ...*Run) error {
	err := w.Read.readSeparateChoices(ctx, duplicates)
	if err != nil {
		return err
	}
	originals := make([]model.Ref, len(duplicates))
	for i, r := range duplicates {
		originals[i], _ = refOf(r.doneBy)
	}
	stored, err := w.Read.stepsIfStored(ctx, originals, model.StepParts{Result: true})
	if err != nil {
		return err
	}
	for i, r := range duplicates {
		r.repeatResult(stored[originals[i]])
		r.warnOfSharedKey(originals[i], stored[originals[i]].Name)
		err = r.repeatChoice(ctx, r.doneChoice)
		if err != nil {
			return err
		}
	}
	return nil
}

// warnOfSharedKey is for a step that succeeds without running because another step of its workflow has the same key.
func (r *Run) warnOfSharedKey(original model.Ref, originalName string) {
	if original.Run != r.Run || original.Index == r.Index {
		return
	}
	id, name := r.Names()
	r.workflows.Submitter.warnings.Warn("key.shared", "the step has not run, because another step of its workflow has the same idempotency key",
		"workflowId", id, "step", name, "original", originalName, "fix", "put the step's name into the key")
}

// repeatResult warns if the original is deleted, because later steps would take the missing result for an empty one.
func (r *Run) repeatResult(original model.StoredStep) {
	r.mu.Lock()
	r.result = string(original.Result)
	r.mu.Unlock()
	if original.Index == 0 {
		id, name := r.Names()
		r.workflows.Submitter.warnings.Warn("workflow.result_missing", "the step is a duplicate of one in a deleted workflow, so it has no result",
			"workflowId", id, "step", name, "fix", "keep workflows for as long as idempotency.ttl")
	}
}

// repeatChoice sets choiceError if the choice does not fit this workflow.
func (r *Run) repeatChoice(ctx context.Context, choice string) error {
	choice, hasAdded := strings.CutSuffix(choice, addedMark)
	if hasAdded && r.doneBy != r.job.ID {
		r.choiceError = fmt.Errorf("job %s has succeeded with the same idempotency key and has added steps, which this step cannot repeat: "+
			"continue that job's workflow, or use another key", r.doneBy)
		r.hasRepeatedChoice = true
		return nil
	}
	names := slices.DeleteFunc(strings.Split(choice, choiceSeparator), func(name string) bool { return name == "" })
	err := r.addSkipped(ctx, names)
	if errors.Is(err, host.ErrInvalid) {
		r.choiceError = fmt.Errorf("a job with the same idempotency key has succeeded and has skipped steps, but this step %w", err)
		err = nil
	}
	r.hasRepeatedChoice = err == nil
	return err
}
