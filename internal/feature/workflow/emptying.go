package workflow

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/tracking"
)

// Emptying fails the steps of jobs that are deleted from one queue. That releases cleanup steps, of
// which those for the same process are published only at Finish, or they would be deleted too.
type Emptying struct {
	service *host.Service
	process string
	held    map[jobRef]bool
}

// NewEmptying does not contact the store.
func NewEmptying(s *host.Service, process string) *Emptying {
	return &Emptying{service: s, process: process, held: map[jobRef]bool{}}
}

// Holds reports whether Finish will publish a job again. A host publishes a held step when its lease
// expires, so a slow Emptying can meet it.
func (e *Emptying) Holds(job *core.Job) bool { return isStep(job) && e.held[jobRefOf(job)] }

// Fail is called before jobs are deleted.
func (e *Emptying) Fail(ctx context.Context, jobs []*core.Job) error {
	var events []event
	for _, job := range jobs {
		if isStep(job) {
			step := jobRefOf(job)
			events = append(events, failure(step, eventCancelled, tracking.ReasonEmptied, "its queue was emptied"), event{jobRef: step, kind: eventDropped})
		}
	}
	if len(events) == 0 {
		return nil
	}
	w, err := Of(e.service)
	if err != nil {
		return err
	}
	hold := func(next *effects) {
		for _, step := range next.released[e.process] {
			e.held[step.jobRef] = true
		}
		delete(next.released, e.process)
	}
	return w.recordWith(ctx, e.process, events, func(first effects) { w.driveWith(ctx, first, hold) })
}

// Finish publishes the held steps. After an error hosts do so.
func (e *Emptying) Finish(ctx context.Context) {
	w, err := Of(e.service)
	if err != nil {
		return
	}
	var events []event
	for _, job := range slices.SortedFunc(maps.Keys(e.held), compareJobs) {
		events = append(events, event{jobRef: job, kind: eventDeleted})
	}
	_ = w.recordWith(ctx, e.process, events, func(first effects) { w.drive(ctx, first) }) // the store logs it
}

func compareJobs(a, b jobRef) int {
	return cmp.Or(cmp.Compare(a.run, b.run), cmp.Compare(a.index, b.index))
}
