package workflow

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strconv"

	"github.com/goconsumer/consumer/internal/feature/workflow/model"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/tracking"
)

// shownNeeds is the most names in StepStatus.Needs.
const shownNeeds = 20

// scan calls visit for each step until it returns false.
func (r *Reader) scan(ctx context.Context, run string, indexes []int, wanted model.StepParts, visit func(model.StoredStep) bool) error {
	st, err := r.open()
	if err != nil {
		return err
	}
	return st.Steps(ctx, run, indexes, wanted, visit)
}

func (r *Reader) step(ctx context.Context, ref model.Ref, wanted model.StepParts) (step model.StoredStep, err error) {
	err = r.scan(ctx, ref.Run, []int{ref.Index}, wanted, func(s model.StoredStep) bool {
		step = s
		return true
	})
	return step, err
}

// indexes returns the indexes of the named steps that exist.
func (r *Reader) indexes(ctx context.Context, run string, names ...string) ([]int, error) {
	st, err := r.open()
	if err != nil {
		return nil, err
	}
	indexes, err := st.Indexes(ctx, run, names)
	return slices.DeleteFunc(indexes, func(index int) bool { return index == 0 }), err
}

func (r *Reader) indexOf(ctx context.Context, h *model.Header, name string) (int, error) {
	indexes, err := r.indexes(ctx, h.Run, name)
	if err != nil {
		return 0, err
	}
	if len(indexes) == 0 {
		return 0, host.Errorf(tracking.ErrNotFound, "workflow %s has no step named %s", model.Quote(h.ID), model.Quote(name))
	}
	return indexes[0], nil
}

// lookUp returns the named steps that exist.
func (r *Reader) lookUp(ctx context.Context, run string, names []string) (map[string]model.StoredStep, error) {
	indexes, err := r.indexes(ctx, run, names...)
	if err != nil {
		return nil, err
	}
	found := map[string]model.StoredStep{}
	return found, r.scan(ctx, run, indexes, model.StepParts{}, func(s model.StoredStep) bool {
		found[s.Name] = s
		return true
	})
}

// neededBy returns the indexes of a step's needs and of all that they have added, in ascending
// order. For an added step they include the step that added it, but not its siblings.
func (r *Reader) neededBy(ctx context.Context, run string, index int) ([]int, error) {
	own, err := r.step(ctx, model.Ref{Run: run, Index: index}, model.StepParts{Needs: true})
	if err != nil {
		return nil, err
	}
	var all []int
	if own.ParentIndex > 0 {
		all = append(all, own.ParentIndex)
	}
	for level := slices.Collect(model.IndexesOf(own.NeedIndexes)); len(level) > 0; {
		var added []int
		err := r.scan(ctx, run, level, model.StepParts{Added: true}, func(s model.StoredStep) bool {
			added = slices.AppendSeq(added, model.IndexesOf(s.Added))
			return true
		})
		if err != nil {
			return nil, err
		}
		all = append(all, level...)
		level = union(nil, added)
	}
	return union(nil, all), nil
}

// Steps returns a page of a workflow's steps.
func (r *Reader) Steps(ctx context.Context, id string, q model.StepQuery) (model.StepPage, error) {
	limit := cmp.Or(q.Limit, 100)
	after, err := checkPage(limit, q.Cursor)
	if err != nil {
		return model.StepPage{}, err
	}
	if q.State != "" && !slices.Contains(model.StepStates(), q.State) {
		return model.StepPage{}, invalid("state must be one of %v, not %s", model.StepStates(), model.Quote(string(q.State)))
	}
	h, err := r.header(ctx, id)
	if err != nil {
		return model.StepPage{}, err
	}
	indexes, err := r.selected(ctx, h, q)
	if err != nil {
		return model.StepPage{}, err
	}
	var page model.StepPage
	var found []model.StoredStep
	size := 0
	indexes = slices.DeleteFunc(indexes, func(index int) bool { return int64(index) <= after })
	err = r.scan(ctx, h.Run, indexes, model.StepParts{Attempt: true, Result: q.Results, Needs: true}, func(s model.StoredStep) bool {
		if cmp.Or(q.State, s.State) != s.State || cmp.Or(q.Process, s.Process) != s.Process || cmp.Or(q.Type, s.Type) != s.Type {
			return true
		}
		size += len(s.Result)
		if len(found) == limit || size > maxInlineBytes {
			page.Next = strconv.Itoa(found[len(found)-1].Index)
			return false
		}
		found = append(found, s)
		return true
	})
	if err == nil {
		page.Steps, err = r.withNames(ctx, h.Run, found)
	}
	return page, err
}

func (r *Reader) selected(ctx context.Context, h *model.Header, q model.StepQuery) ([]int, error) {
	name := cmp.Or(q.Name, q.NeededBy)
	switch {
	case name == "":
		return allIndexes(h), nil
	case q.Name != "" && q.NeededBy != "":
		return nil, invalid("select steps by name or by the step that needs them, not by both")
	}
	index, err := r.indexOf(ctx, h, name)
	if err != nil || q.Name != "" {
		return []int{index}, err
	}
	return r.neededBy(ctx, h.Run, index)
}

func allIndexes(h *model.Header) []int {
	return slices.Collect(model.IndexesOf(model.IndexRanges("1-" + strconv.Itoa(h.Counts.Total))))
}

// withNames adds the names of the needs and of the parents.
func (r *Reader) withNames(ctx context.Context, run string, steps []model.StoredStep) ([]model.StepStatus, error) {
	shown, names := make([][]int, len(steps)), map[int]string{}
	for i, s := range steps {
		names[s.ParentIndex] = ""
		for index := range model.IndexesOf(s.NeedIndexes) {
			steps[i].NeedCount++
			if len(shown[i]) < shownNeeds {
				shown[i], names[index] = append(shown[i], index), ""
			}
		}
	}
	delete(names, 0) // step 0 stands for the submission
	err := r.scan(ctx, run, slices.Sorted(maps.Keys(names)), model.StepParts{}, func(s model.StoredStep) bool {
		names[s.Index] = s.Name
		return true
	})
	if err != nil {
		return nil, err
	}
	statuses := make([]model.StepStatus, len(steps))
	for i, s := range steps {
		s.AddedBy = names[s.ParentIndex]
		for _, index := range shown[i] {
			s.Needs = append(s.Needs, names[index])
		}
		statuses[i] = s.StepStatus
	}
	return statuses, nil
}
