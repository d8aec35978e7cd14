package workflow

import (
	"cmp"
	"context"
	"slices"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/feature/workflow/model"
	"github.com/goconsumer/consumer/internal/shared/stepctx"
)

const (
	// MaxSkipped is the most steps that one step can skip by name.
	MaxSkipped = 1000
	// skipBytes is what a skipped step counts for in the size of a call.
	skipBytes = model.CallBytes / MaxSkipped
)

// Skip has steps that need this one skipped, if this run succeeds.
func (r *Run) Skip(ctx context.Context, names []string) error {
	r.mu.Lock()
	divert := r.divertSkips
	r.mu.Unlock()
	if divert != nil {
		divert(names)
		return nil
	}
	return AsResult(r.addSkipped(ctx, names))
}

// DivertSkips gives the names of Skip to record, unchecked. It is for a test that runs a step without its dependants.
func (r *Run) DivertSkips(record func(names []string)) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.divertSkips = record
}

// SkipOnSuccess implements stepctx.Step.
func (r *Run) SkipOnSuccess(names []string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.replySkips = names
}

// allSkips returns the names that this run and its checkpoint skip, after it has added some. It does no I/O.
func (r *Run) allSkips(ctx context.Context, names []string) []string {
	_, saved := stepctx.SplitCheckpoint(core.WithCurrentCheckpoint(ctx, &core.Job{}).Checkpoint().Value)
	r.mu.Lock()
	defer r.mu.Unlock()
	r.savedSkips = union(r.savedSkips, slices.Concat(saved, names))
	return union(r.savedSkips, slices.Concat(r.skippedNames, r.replySkips))
}

// uncheckedSkips returns those of allSkips that Skip has not accepted yet.
func (r *Run) uncheckedSkips(ctx context.Context) []string {
	names := r.allSkips(ctx, nil)
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.DeleteFunc(names, func(name string) bool { return slices.Contains(r.skippedNames, name) })
}

var errTooManySkipped = invalid("a step can skip at most %d steps: skip one step that the others need", MaxSkipped)

// dependants returns the indexes of steps that this one may skip.
func (r *Run) dependants(ctx context.Context, names []string) ([]int, error) {
	if len(names) == 0 {
		return nil, nil
	}
	if len(names) > MaxSkipped {
		return nil, errTooManySkipped
	}
	indexes, err := r.workflows.Read.indexes(ctx, r.Run, names...)
	if err != nil {
		return nil, err
	}
	refusals := make(map[string]error, len(indexes))
	err = r.workflows.Read.scan(ctx, r.Run, indexes, model.StepParts{Needs: true}, func(s model.StoredStep) bool {
		refusals[s.Name] = r.checkSkip(s)
		return true
	})
	if err != nil {
		return nil, err
	}
	for _, name := range names {
		refusal, exists := refusals[name]
		if !exists {
			return nil, invalid("cannot skip %s: the workflow has no step of that name", model.Quote(name))
		}
		if refusal != nil {
			return nil, refusal
		}
	}
	return indexes, nil
}

// checkSkip accepts only a step that cannot start before this one has ended.
func (r *Run) checkSkip(s model.StoredStep) error {
	_, own := r.Names()
	if s.ParentIndex != r.Index && !s.NeedIndexes.Contains(r.Index) {
		return invalid("cannot skip %s: it does not have %s among its needs", model.Quote(s.Name), model.Quote(own))
	}
	if s.When == model.WhenFirst && s.ParentIndex != r.Index {
		return invalid("cannot skip %s: it has when: first, so it may have started", model.Quote(s.Name))
	}
	if s.When == model.WhenFallback {
		return invalid("cannot skip %s: it is a fallback, which runs only after a failure", model.Quote(s.Name))
	}
	return nil
}

func (r *Run) addSkipped(ctx context.Context, names []string) error {
	indexes, err := r.dependants(ctx, union(nil, names))
	if err != nil {
		return err
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	all := union(r.skipped, indexes)
	if len(all) > MaxSkipped {
		return errTooManySkipped
	}
	r.skipped = all
	r.skippedNames = union(r.skippedNames, names)
	return nil
}

// union returns the distinct items in a new slice, in ascending order.
func union[T cmp.Ordered](a, b []T) []T {
	all := slices.Concat(a, b)
	slices.Sort(all)
	return slices.Compact(all)
}
