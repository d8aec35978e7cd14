package manage

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/deadletter"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/deadops"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/processes"
)

// DeadLetters gives access to the dead letters of one process. It needs no closing.
type DeadLetters struct {
	Process *config.Process
	Store   deadletter.Store
	// Log makes every replay and purge log its filter and counts.
	Log bool

	deps *Deps
}

// OpenDeadLetters opens the dead letters of a process, wherever its config keeps them. The
// error wraps errors.ErrUnsupported if they cannot be read.
func OpenDeadLetters(ctx context.Context, deps *Deps, name string) (*DeadLetters, error) {
	process, err := deps.Process(name)
	if err != nil {
		return nil, err
	}
	store, err := deps.Queues.DeadStore(ctx, process)
	if err != nil {
		return nil, err
	}
	return &DeadLetters{Process: process, Store: store, deps: deps}, nil
}

// allDeadLetters opens the dead letters of a process at its present address, and then at its previous ones. A process that
// is unknown or keeps none has none. An error comes with those that could be opened.
func allDeadLetters(ctx context.Context, deps *Deps, name string) (all []*DeadLetters, _ error) {
	queues, failures := deps.Queues.WithPrevious(ctx, name)
	if errors.Is(failures, host.ErrUnknownProcess) {
		return nil, nil
	}
	for _, queue := range queues {
		store, err := deps.Queues.DeadStore(ctx, queue)
		if err == nil {
			all = append(all, &DeadLetters{Process: queue, Store: store, deps: deps})
		} else if !errors.Is(err, errors.ErrUnsupported) {
			failures = errors.Join(failures, err)
		}
	}
	return all, failures
}

// Count returns the number of dead letters.
func (d *DeadLetters) Count(ctx context.Context) (int64, error) { return d.Store.Count(ctx) }

// Select visits the dead letters that match filter, oldest first.
func (d *DeadLetters) Select(ctx context.Context, filter deadletter.Filter, visit func(*deadletter.Entry) error) error {
	if err := d.awaitNamed(ctx, filter); err != nil {
		return err
	}
	return deadops.Select(ctx, d.Store, d.Own(filter), visit)
}

// SelectPage is Select from a cursor on. It returns the cursor of the next page, if there is one.
func (d *DeadLetters) SelectPage(ctx context.Context, filter deadletter.Filter, cursor string, visit func(*deadletter.Entry) error) (next string, _ error) {
	if err := d.awaitNamed(ctx, filter); err != nil {
		return "", err
	}
	return deadops.SelectPage(ctx, d.Store, d.Own(filter), cursor, visit)
}

// Purge deletes the dead letters that match filter and returns their number.
func (d *DeadLetters) Purge(ctx context.Context, filter deadletter.Filter, opts deadops.PurgeOptions) (int, error) {
	if err := d.awaitNamed(ctx, filter); err != nil {
		return 0, err
	}
	finished := d.logAction(ctx, "purge_dead_letters", "", filter, opts.DryRun)
	purged, err := d.purge(ctx, purging{isLenient: true}, filter, opts)
	finished(purged, 0, err)
	return purged, err
}

// Replay publishes the dead letters that match filter to the process named to, or to
// their own if to is empty. Each is removed once the broker has confirmed it.
func (d *DeadLetters) Replay(ctx context.Context, to string, filter deadletter.Filter, opts deadops.ReplayOptions) (deadletter.Report, error) {
	target, err := d.openTarget(ctx, to)
	if err != nil {
		return deadletter.Report{}, err
	}
	if err := d.awaitNamed(ctx, filter); err != nil {
		return deadletter.Report{}, err
	}
	finished := d.logAction(ctx, "replay_dead_letters", to, filter, opts.DryRun)
	report, err := target.replay(ctx, d.Own(filter), nil, opts)
	finished(report.Replayed, report.Skipped(), err)
	return report, err
}

// OneDeadLetter returns the filter for the dead letters with an id. Unless they are zero, the time of the failure and the ref
// choose among those.
func OneDeadLetter(id string, at time.Time, ref string) deadletter.Filter {
	filter := deadletter.Filter{ID: id, Refs: ref}
	if !at.IsZero() {
		filter.Since = at.Truncate(time.Second)
		filter.Until = filter.Since.Add(time.Second)
	}
	return filter
}

// DeadEdit names one dead letter and its new payload.
type DeadEdit struct {
	// These are the arguments of OneDeadLetter. The oldest match is edited.
	ID, Ref string
	At      time.Time

	Payload []byte
	To      string // the process that gets the job; "" = its own
	// DropCheckpoint makes the job start from the beginning.
	DropCheckpoint bool
}

// ReplayEdited replays one dead letter with another payload.
func (d *DeadLetters) ReplayEdited(ctx context.Context, edit DeadEdit) error {
	if edit.ID == "" {
		return host.Errorf(host.ErrInvalid, "the id of the dead letter is empty")
	}
	if err := deadops.CheckPayload(edit.Payload); err != nil {
		return host.Errorf(host.ErrInvalid, "%w", err)
	}
	filter := OneDeadLetter(edit.ID, edit.At, edit.Ref)
	opts := deadops.ReplayOptions{DropCheckpoint: edit.DropCheckpoint}
	target, err := d.openTarget(ctx, edit.To)
	if err != nil {
		return err
	}
	if err := d.awaitNamed(ctx, filter); err != nil {
		return err
	}
	finished := d.logAction(ctx, "edit_dead_letter", edit.To, filter, false)
	report, err := target.replay(ctx, d.Own(filter), edit.Payload, opts)
	finished(report.Replayed, 0, err)
	switch {
	case errors.Is(err, deadletter.ErrNotFound) && edit.Ref != "":
		return host.Errorf(err, "process %s has no dead letter %q with the ref %q: it may have been replayed or purged", d.Process.Name, edit.ID, edit.Ref)
	case errors.Is(err, deadletter.ErrNotFound) && !edit.At.IsZero():
		return host.Errorf(err, "process %s has no dead letter %q that failed at %s", d.Process.Name, edit.ID, edit.At.UTC().Format(time.RFC3339))
	case errors.Is(err, deadletter.ErrNotFound):
		return host.Errorf(err, "process %s has no dead letter %q", d.Process.Name, edit.ID)
	case report.Doubled > 0:
		return fmt.Errorf("job %q was published, but its dead letter may remain: %w", edit.ID, err)
	}
	return err
}

// AsDelivered returns a replayed job as a process will run it. That decodes another program's message again.
func AsDelivered(ctx context.Context, process *config.Process, job *core.Job) (*core.Job, error) {
	if job.Origin() == nil {
		return job, nil
	}
	return process.Parser().Parse(ctx, &core.Delivery{Body: job.As(process.Format).Append(nil)})
}

// Own excludes the entries of other processes that share the store.
func (d *DeadLetters) Own(filter deadletter.Filter) deadletter.Filter {
	return OwnDeadLetters(d.deps.Settings, d.Process, filter)
}

// OwnDeadLetters is DeadLetters.Own for any of the queues of a process.
func OwnDeadLetters(settings *host.Settings, queue *config.Process, filter deadletter.Filter) deadletter.Filter {
	var specs []processes.Spec
	for _, process := range settings.Config().Processes {
		if process.Name != queue.Name {
			specs = append(specs, process.Spec)
		}
	}
	filter.Without = cmp.Or(filter.Without, strangersTo(queue.Spec, specs))
	return filter
}
