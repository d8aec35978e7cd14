package consumer

import (
	"context"
	"encoding/json"
	"iter"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/deadletter"
	"github.com/goconsumer/consumer/internal/deadops"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/ops/manage"
	"github.com/goconsumer/consumer/internal/wiring"
)

// ReplayOptions configures [Client.ReplayDeadLetters].
type ReplayOptions struct {
	// To is the queue that gets the jobs. The default is their own.
	To string
	// DryRun counts the jobs and changes nothing.
	DryRun bool
	// Rate is the most jobs in a second. Zero means no limit.
	Rate float64
	// DropCheckpoint makes the jobs start from the beginning.
	DropCheckpoint bool
	// Progress, if set, is called after each batch.
	Progress func(deadletter.Report)
}

// PurgeOptions configures [Client.PurgeDeadLetters].
type PurgeOptions struct {
	// All must be set to purge with an empty filter.
	All bool
	// DryRun counts the dead letters and changes nothing.
	DryRun bool
	// Rate is the most deletions in a second. Zero means no limit.
	Rate float64
	// Progress, if set, is called after each batch.
	Progress func(purged int)
}

// EditOptions configures [Client.EditDeadLetter].
type EditOptions struct {
	At  time.Time // the entry's Record.At, if several have the id; default: the oldest
	Ref string    // the entry's Ref, which also tells apart those of one second
	To  string    // the queue that gets the job; default: its own
	// DropCheckpoint makes the job start from the beginning.
	DropCheckpoint bool
}

// DeadLetters iterates over the dead letters of a queue that match filter, oldest first, in
// constant memory. An error ends the iteration. Replay, edit or purge them after the loop, for
// example with [deadletter.IDs]: on RabbitMQ the loop holds a lock.
func (c *Client) DeadLetters(ctx context.Context, queue string, filter deadletter.Filter) iter.Seq2[*deadletter.Entry, error] {
	return func(yield func(*deadletter.Entry, error) bool) { yieldDeadLetters(ctx, c, queue, filter, yield) }
}

func yieldDeadLetters(ctx context.Context, c *Client, queue string, filter deadletter.Filter, yield func(*deadletter.Entry, error) bool) {
	wanted := true
	err := useDeadLetters(ctx, withoutTx(c), queue, filter, 0, func(letters *manage.DeadLetters) error {
		return letters.Select(ctx, filter, func(e *deadletter.Entry) error {
			wanted = yield(e, nil)
			if !wanted {
				return deadletter.ErrEnough
			}
			return nil
		})
	})
	if err != nil && wanted {
		yield(nil, err)
	}
}

// ReplayDeadLetters publishes the dead letters that match filter again, with a fresh set of
// attempts. Each is removed once the broker has confirmed its job. Cancel ctx to stop; the report
// is also valid after an error. After [deadletter.ErrUnconfirmed] its count is a lower bound.
func (c *Client) ReplayDeadLetters(ctx context.Context, queue string, filter deadletter.Filter, options ReplayOptions) (deadletter.Report, error) {
	var report deadletter.Report
	err := useDeadLetters(ctx, c, queue, filter, options.Rate, func(letters *manage.DeadLetters) (err error) {
		report, err = letters.Replay(ctx, options.To, filter, deadops.ReplayOptions{
			DryRun: options.DryRun, Rate: options.Rate, DropCheckpoint: options.DropCheckpoint, Progress: options.Progress,
		})
		return err
	})
	return report, err
}

// PurgeDeadLetters deletes the dead letters that match filter, and their tracking records. It
// returns their number, also after an error. After [deadletter.ErrUnconfirmed] that is a lower bound.
func (c *Client) PurgeDeadLetters(ctx context.Context, queue string, filter deadletter.Filter, options PurgeOptions) (int, error) {
	if filter.IsEmpty() && !options.All && !options.DryRun {
		return 0, host.Errorf(ErrInvalid, "the filter is empty: set PurgeOptions.All to delete every dead letter of %s", queue)
	}
	purge := deadops.PurgeOptions{DryRun: options.DryRun, Rate: options.Rate}
	if options.Progress != nil {
		purge.Progress = func(_, purged int) { options.Progress(purged) }
	}
	purged := 0
	err := useDeadLetters(ctx, c, queue, filter, options.Rate, func(letters *manage.DeadLetters) (err error) {
		purged, err = letters.Purge(ctx, filter, purge)
		return err
	})
	return purged, err
}

// EditDeadLetter replays one dead letter with another payload. A json.RawMessage or []byte is used
// byte for byte, and any other value is marshalled. After [ErrInvalid], [ErrTooLarge],
// [deadletter.ErrNotFound] or [deadletter.ErrUnreadable], nothing has changed.
//
// Like any replay, it skips the middleware of [Client.Use], so pass the payload as it is to be stored.
func (c *Client) EditDeadLetter(ctx context.Context, queue, id string, payload any, options EditOptions) error {
	edit := manage.DeadEdit{ID: id, At: options.At, Ref: options.Ref, To: options.To, DropCheckpoint: options.DropCheckpoint}
	switch payload := payload.(type) {
	case nil:
		return host.Errorf(ErrInvalid, "the payload is nil")
	case json.RawMessage:
		edit.Payload = payload
	case []byte:
		edit.Payload = payload
	default:
		job, err := core.NewJob(id, payload) // marshals as Publish does
		if err != nil {
			return host.Errorf(ErrInvalid, "%w", err)
		}
		edit.Payload = job.Payload
	}
	return useDeadLetters(ctx, c, queue, deadletter.Filter{}, 0, func(letters *manage.DeadLetters) error { return letters.ReplayEdited(ctx, edit) })
}

// useDeadLetters checks a request, and calls use with the dead letters that it is about.
func useDeadLetters(ctx context.Context, c *Client, queue string, filter deadletter.Filter, rate float64, use func(*manage.DeadLetters) error) error {
	return useService(c, func(service *wiring.Service) error {
		if !(rate >= 0) { // NaN too
			return host.Errorf(ErrInvalid, "rate %g must be positive, or 0 for no limit", rate)
		}
		err := manage.CheckDeadFilter(filter)
		if err != nil {
			return err
		}
		letters, err := manage.OpenDeadLetters(ctx, service.ForManage(), queue)
		if err != nil {
			return err
		}
		letters.Log = true
		return use(letters)
	})
}
