package schedule

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/goconsumer/consumer/internal/base/smallsort"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/shared/access"
	"github.com/goconsumer/consumer/internal/shared/schedule"
)

// A worker without a config file has its schedules in code, and describes them in its manifest. Any other program lists,
// pauses and runs those like the schedules of its own config, through a view of the feature. Only the worker publishes ticks.

// withOthers returns a view that also has the schedules of other programs for which keep is true.
func (f *Feature) withOthers(ctx context.Context, keep func(schedule.Schedule) bool) (*Feature, error) {
	entries, err := f.Manifests.Schedules(ctx)
	view := *f
	view.others = slices.DeleteFunc(entries, func(entry schedule.Schedule) bool {
		own, hasName := configured(f, entry.Name)
		isOwn := hasName && own.Process == entry.Process
		return isOwn || !access.Serves(ctx, entry.Process) || !keep(entry)
	})
	// Manifests take turns at being the newest, and a cursor needs one order.
	smallsort.Stable(view.others, func(a, b schedule.Schedule) int { return strings.Compare(a.Name+" "+a.Process, b.Name+" "+b.Process) })
	return &view, err
}

func (f *Feature) isDeclared(entry schedule.Schedule) bool {
	return f.Config().Destination(entry.Process) != nil
}

// orOthers calls use again, with the schedule of another program, if no schedule of this one or of the store has the name.
func orOthers[T any](ctx context.Context, f *Feature, name string, use func(*Feature) (T, error)) (T, error) {
	result, unknown := use(f)
	if !errors.Is(unknown, schedule.ErrUnknown) {
		return result, unknown
	}
	view, err := f.withOthers(ctx, func(entry schedule.Schedule) bool { return entry.Name == name })
	if slices.ContainsFunc(view.others, f.isDeclared) {
		view.others = slices.DeleteFunc(view.others, func(entry schedule.Schedule) bool { return !f.isDeclared(entry) })
	}
	switch {
	case err != nil:
		return result, err
	case len(view.others) == 0:
		return result, unknown
	case len(view.others) > 1:
		return result, host.Errorf(host.ErrInvalid, "the queues %s and %s each have a schedule %q: use a program that declares only one of them",
			view.others[0].Process, view.others[1].Process, name)
	}
	return use(view)
}
