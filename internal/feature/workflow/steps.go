package workflow

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strconv"

	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/tracking"
)

// shownNeeds is the most names in StepStatus.Needs.
const shownNeeds = 20

// scan calls visit for each step until it returns false.
func (w *Workflows) scan(ctx context.Context, run string, indexes []int, wanted stepParts, visit func(storedStep) bool) error {
	st, err := w.open()
	if err != nil {
		return err
	}
	return st.steps(ctx, run, indexes, wanted, visit)
}

func (w *Workflows) step(ctx context.Context, r ref, wanted stepParts) (step storedStep, err error) {
	err = w.scan(ctx, r.run, []int{r.index}, wanted, func(s storedStep) bool {
		step = s
		return true
	})
	return step, err
}

// indexes returns the indexes of the named steps that exist.
func (w *Workflows) indexes(ctx context.Context, run string, names ...string) ([]int, error) {
	st, err := w.open()
	if err != nil {
		return nil, err
	}
	indexes, err := st.indexes(ctx, run, names)
	return slices.DeleteFunc(indexes, func(index int) bool { return index == 0 }), err
}

func (w *Workflows) indexOf(ctx context.Context, h *header, name string) (int, error) {
	indexes, err := w.indexes(ctx, h.run, name)
	if err != nil {
		return 0, err
	}
	if len(indexes) == 0 {
		return 0, host.Errorf(tracking.ErrNotFound, "workflow %s has no step named %s", quote(h.ID), quote(name))
	}
	return indexes[0], nil
}

// lookUp returns the named steps that exist.
func (w *Workflows) lookUp(ctx context.Context, run string, names []string) (map[string]storedStep, error) {
	indexes, err := w.indexes(ctx, run, names...)
	if err != nil {
		return nil, err
	}
	found := map[string]storedStep{}
	return found, w.scan(ctx, run, indexes, stepParts{}, func(s storedStep) bool {
		found[s.Name] = s
		return true
	})
}

// neededBy returns the indexes of a step's needs and of all that they have added, in ascending
// order. For an added step they include the step that added it, but not its siblings.
func (w *Workflows) neededBy(ctx context.Context, run string, index int) ([]int, error) {
	own, err := w.step(ctx, ref{run, index}, stepParts{needs: true})
	if err != nil {
		return nil, err
	}
	var all []int
	if own.parent > 0 {
		all = append(all, own.parent)
	}
	for level := slices.Collect(indexesOf(own.needs)); len(level) > 0; {
		var added []int
		err := w.scan(ctx, run, level, stepParts{added: true}, func(s storedStep) bool {
			added = slices.AppendSeq(added, indexesOf(s.added))
			return true
		})
		if err != nil {
			return nil, err
		}
		all, level = append(all, level...), added
		slices.Sort(level)
		level = slices.Compact(level)
	}
	slices.Sort(all)
	return slices.Compact(all), nil
}

// Steps returns a page of a workflow's steps.
func (w *Workflows) Steps(ctx context.Context, id string, q StepQuery) (StepPage, error) {
	limit := cmp.Or(q.Limit, 100)
	after, err := checkPage(limit, q.Cursor)
	if err != nil {
		return StepPage{}, err
	}
	if q.State != "" && !slices.Contains(StepStates(), q.State) {
		return StepPage{}, invalid("state must be one of %v, not %s", StepStates(), quote(string(q.State)))
	}
	h, err := w.header(ctx, id)
	if err != nil {
		return StepPage{}, err
	}
	indexes, err := w.selected(ctx, h, q)
	if err != nil {
		return StepPage{}, err
	}
	var page StepPage
	var found []storedStep
	size := 0
	indexes = slices.DeleteFunc(indexes, func(index int) bool { return int64(index) <= after })
	err = w.scan(ctx, h.run, indexes, stepParts{attempt: true, result: q.Results, needs: true}, func(s storedStep) bool {
		if cmp.Or(q.State, s.State) != s.State || cmp.Or(q.Process, s.Process) != s.Process || cmp.Or(q.Type, s.Type) != s.Type {
			return true
		}
		size += len(s.Result)
		if len(found) == limit || size > maxInlineBytes {
			page.Next = strconv.Itoa(found[len(found)-1].index)
			return false
		}
		found = append(found, s)
		return true
	})
	if err == nil {
		page.Steps, err = w.withNames(ctx, h.run, found)
	}
	return page, err
}

func (w *Workflows) selected(ctx context.Context, h *header, q StepQuery) ([]int, error) {
	name := cmp.Or(q.Name, q.NeededBy)
	switch {
	case name == "":
		return allIndexes(h), nil
	case q.Name != "" && q.NeededBy != "":
		return nil, invalid("select steps by name or by the step that needs them, not by both")
	}
	index, err := w.indexOf(ctx, h, name)
	if err != nil || q.Name != "" {
		return []int{index}, err
	}
	return w.neededBy(ctx, h.run, index)
}

func allIndexes(h *header) []int {
	return slices.Collect(indexesOf(indexRanges("1-" + strconv.Itoa(h.Counts.Total))))
}

// withNames adds the names of the needs and of the parents.
func (w *Workflows) withNames(ctx context.Context, run string, steps []storedStep) ([]StepStatus, error) {
	shown, names := make([][]int, len(steps)), map[int]string{}
	for i, s := range steps {
		names[s.parent] = ""
		for index := range indexesOf(s.needs) {
			steps[i].NeedCount++
			if len(shown[i]) < shownNeeds {
				shown[i], names[index] = append(shown[i], index), ""
			}
		}
	}
	delete(names, 0) // step 0 stands for the submission
	err := w.scan(ctx, run, slices.Sorted(maps.Keys(names)), stepParts{}, func(s storedStep) bool {
		names[s.index] = s.Name
		return true
	})
	if err != nil {
		return nil, err
	}
	statuses := make([]StepStatus, len(steps))
	for i, s := range steps {
		s.AddedBy = names[s.parent]
		for _, index := range shown[i] {
			s.Needs = append(s.Needs, names[index])
		}
		statuses[i] = s.StepStatus
	}
	return statuses, nil
}
