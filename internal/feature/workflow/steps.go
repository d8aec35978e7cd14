package workflow

import (
	"cmp"
	"context"
	"encoding/json"
	"slices"
	"strconv"

	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/tracking"
)

const (
	// readFields is the most fields in one call.
	readFields = 2000
	// shownNeeds is the most names in StepStatus.Needs.
	shownNeeds = 20
)

// read returns fields of a run. A missing one is empty.
func (w *Workflows) read(ctx context.Context, run string, fields []string) ([]string, error) {
	values := make([]string, 0, len(fields))
	for len(values) < len(fields) {
		rest := fields[len(values):]
		part, err := w.call(ctx, readScript, append([]string{run}, rest[:min(len(rest), readFields)]...)...)
		if err != nil {
			return nil, err
		}
		values = append(values, part...)
	}
	return values, nil
}

// rows returns, for each step, its fields that start with the given letters.
func (w *Workflows) rows(ctx context.Context, run string, indexes []int, letters string) ([][]string, error) {
	values, err := w.read(ctx, run, fieldsOf(indexes, letters))
	return slices.Collect(slices.Chunk(values, len(letters))), err
}

func fieldsOf(indexes []int, letters string) []string {
	fields := make([]string, 0, len(indexes)*len(letters))
	for _, index := range indexes {
		for i := range letters {
			fields = append(fields, letters[i:i+1]+strconv.Itoa(index))
		}
	}
	return fields
}

func (w *Workflows) indexOf(ctx context.Context, h *header, name string) (int, error) {
	values, err := w.read(ctx, h.run, []string{"n:" + name})
	if err != nil {
		return 0, err
	}
	if values[0] == "" {
		return 0, host.Errorf(tracking.ErrNotFound, "workflow %s has no step named %s", quote(h.ID), quote(name))
	}
	return number(values[0]), nil
}

// storedStep is a step without the names of its needs and of its parent.
type storedStep struct {
	StepStatus
	index, parent int
	record        string
}

// lookUp returns the index, parent and record of the named steps that exist.
func (w *Workflows) lookUp(ctx context.Context, run string, names []string) (map[string]storedStep, error) {
	fields := make([]string, len(names))
	for i, name := range names {
		fields[i] = "n:" + name
	}
	values, err := w.read(ctx, run, fields)
	if err != nil {
		return nil, err
	}
	var indexes []int
	for _, value := range values {
		if value != "" {
			indexes = append(indexes, number(value))
		}
	}
	found := map[string]storedStep{}
	return found, w.scan(ctx, run, indexes, false, func(s storedStep) bool {
		found[s.Name] = s
		return true
	})
}

// scan calls visit for each step until it returns false. Memory is bounded by one reply.
func (w *Workflows) scan(ctx context.Context, run string, indexes []int, results bool, visit func(storedStep) bool) error {
	letters := "spo"
	if results {
		letters += "r"
	}
	var values []string // of a step that the previous reply ended in
	for len(indexes) > 0 {
		fields := fieldsOf(indexes[:min(len(indexes), readFields/len(letters))], letters)[len(values):]
		part, err := w.call(ctx, readScript, append([]string{run}, fields...)...)
		if err != nil {
			return err
		}
		for values = append(values, part...); len(values) >= len(letters); values, indexes = values[len(letters):], indexes[1:] {
			if values[0] == "" {
				return host.Errorf(tracking.ErrNotFound, "the workflow has just been deleted")
			}
			if !visit(parseStep(run, indexes[0], values[:len(letters)])) {
				return nil
			}
		}
	}
	return nil
}

func parseStep(run string, index int, row []string) storedStep {
	p := parsePlan(row[1])
	s := storedStep{index: index, parent: p.parent, record: row[0], StepStatus: StepStatus{
		Name: p.name, Process: p.process, Type: p.jobType, When: p.when, State: stateOf(row[0]), JobID: ref{run, strconv.Itoa(index)}.jobID(),
	}}
	if s.State != StepWaiting && s.State != StepSkipped { // otherwise any attempt is from before a retry
		last := parseAttempt(row[2])
		s.Attempt, s.Reason, s.Error, s.StartedAt, s.FinishedAt = last.number, last.reason, last.err, last.started, last.ended
	}
	if len(row) > 3 && row[3] != "" && s.State == StepSucceeded {
		s.Result = json.RawMessage(row[3])
	}
	return s
}

// neededBy returns the indexes of a step's needs and of all that they have added, in ascending
// order. For an added step they include the step that added it, but not its siblings.
func (w *Workflows) neededBy(ctx context.Context, run string, index int) ([]int, error) {
	own, err := w.rows(ctx, run, []int{index}, "pe")
	if err != nil {
		return nil, err
	}
	var all []int
	if parent := parsePlan(own[0][0]).parent; parent > 0 {
		all = append(all, parent)
	}
	for level := slices.Collect(indexesOf(own[0][1])); len(level) > 0; {
		added, err := w.read(ctx, run, fieldsOf(level, "c"))
		if err != nil {
			return nil, err
		}
		all, level = append(all, level...), nil
		for _, ranges := range added {
			level = slices.AppendSeq(level, indexesOf(ranges))
		}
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
	err = w.scan(ctx, h.run, indexes, q.Results, func(s storedStep) bool {
		if cmp.Or(q.State, s.State) != s.State || cmp.Or(q.Process, s.Process) != s.Process || cmp.Or(q.Type, s.Type) != s.Type {
			return true
		}
		if size += len(s.Result); len(found) == limit || size > maxInlineBytes {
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
	return slices.Collect(indexesOf("1-" + strconv.Itoa(h.Counts.Total)))
}

// withNames adds the names of the needs and of the parents.
func (w *Workflows) withNames(ctx context.Context, run string, steps []storedStep) ([]StepStatus, error) {
	indexes := make([]int, len(steps))
	for i, s := range steps {
		indexes[i] = s.index
	}
	needs, err := w.read(ctx, run, fieldsOf(indexes, "e"))
	if err != nil {
		return nil, err
	}
	var named []int // for each step, its parent and its first needs
	for i := range steps {
		named = append(named, steps[i].parent)
		for index := range indexesOf(needs[i]) {
			if steps[i].NeedCount++; steps[i].NeedCount <= shownNeeds {
				named = append(named, index)
			}
		}
	}
	plans, err := w.read(ctx, run, fieldsOf(named, "p"))
	if err != nil {
		return nil, err
	}
	statuses := make([]StepStatus, len(steps))
	for i, s := range steps {
		shown := min(s.NeedCount, shownNeeds)
		s.AddedBy = parsePlan(plans[0]).name
		for _, text := range plans[1 : 1+shown] {
			s.Needs = append(s.Needs, parsePlan(text).name)
		}
		statuses[i], plans = s.StepStatus, plans[1+shown:]
	}
	return statuses, nil
}
