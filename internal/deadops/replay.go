package deadops

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/deadletter"
	"github.com/goconsumer/consumer/internal/base/wait"
)

// edit replaces the payload of e's job. The stored entry does not change.
func (r *replay) edit(e *deadletter.Entry, payload []byte) error {
	if e.Err != nil {
		return fmt.Errorf("%w: %w", deadletter.ErrUnreadable, e.Err)
	}
	if e.Record.Job.Type == core.TypeUndecoded {
		return fmt.Errorf("%w: its message was not decoded, so it has no type and no payload", deadletter.ErrUnreadable)
	}
	if r.isRefused(e) {
		return r.report.Refusal
	}
	edited := *e.Record.Job
	edited.Payload = payload
	revived, err := r.options.Revive(&edited, time.Now())
	if err != nil {
		return err
	}
	if size, limit := core.Size(revived.As(r.options.Format).Append(nil)), r.options.MaxSize; limit > 0 && size > limit {
		return tooLargeError{size, limit}
	}
	e.Record.Job = &edited
	return nil
}

// Target receives replayed jobs. Every core.PublishPort is a Target.
type Target interface {
	// Publish waits for the broker's confirmation. It returns nil if all messages were stored,
	// otherwise one error per message, nil for the stored ones.
	Publish(ctx context.Context, msgs []core.Message) []error
}

// ReplayOptions configures Replay.
type ReplayOptions struct {
	DryRun bool    // count the jobs without replaying them
	Rate   float64 // maximum jobs per second; 0 = no limit
	// Batch is the number of jobs published before their entries are removed, and so the most that an
	// interruption can duplicate. A Mover duplicates none. The default is 100, or 500 with a Mover.
	Batch    int
	Format   core.Format             // the target's wire format; default core.FormatJob
	Progress func(deadletter.Report) // called after each step; may be nil
	Replayed func(*core.Job)         // called with each job that is known to be at the target; may be nil
	MaxSize  int                     // larger jobs are skipped, since the target would reject them; 0 = no limit
	// Target is the parser of the target's process. With a decoder or a default job type, it also gets the
	// messages that were not jobs.
	Target core.Parser
	// DropCheckpoint makes the jobs start from the beginning.
	DropCheckpoint bool
	// Check gets each job as it is stored. With an error, its dead letter is kept. It may be nil.
	Check func(*core.Job) error
}

// Revive is the function [Revive] with these options.
func (o ReplayOptions) Revive(job *core.Job, now time.Time) (*core.Job, error) {
	if o.DropCheckpoint {
		job = job.WithCheckpoint(core.Checkpoint{})
	}
	return Revive(job, now)
}

// Default sizes of a batch.
const (
	publishBatch = 100
	moveBatch    = 500
)

// Replay republishes the jobs that match f, oldest first, with their attempts reset. If the
// store's pages implement Mover, each job moves atomically. Otherwise its entry is removed after
// the publish is confirmed. An interruption loses no job and duplicates at most one batch.
//
// Unreadable entries are counted and kept, and the remaining entries keep their order. If the
// store is an Excluder, only one replay runs at a time.
func Replay(ctx context.Context, s deadletter.Store, to Target, f deadletter.Filter, o ReplayOptions) (deadletter.Report, error) {
	r := replay{to: to, filter: f, options: o, direct: true}
	err := r.run(ctx, s, r.page)
	return r.report, err
}

type replay struct {
	to      Target
	filter  deadletter.Filter
	options ReplayOptions
	report  deadletter.Report
	direct  bool // Move has not returned ErrUnsupported
}

// run visits the store's pages while it holds the replay lock.
func (r *replay) run(ctx context.Context, s deadletter.Store, visit func(context.Context, deadletter.Page) error) error {
	if x, ok := s.(Excluder); ok && !r.options.DryRun {
		held, release, err := x.Exclude(ctx)
		if err != nil {
			return err
		}
		defer release()
		ctx = held
	}
	err := search(ctx, s, r.filter, func(page deadletter.Page) error { return visit(ctx, page) })
	if cause := context.Cause(ctx); cause != nil && errors.Is(err, context.Canceled) {
		// Another replay may have taken the store over.
		if errors.Is(err, deadletter.ErrUnconfirmed) {
			return unconfirmed(cause)
		}
		return cause
	}
	return err
}

// page replays the matching entries of one page. Entries that Move finds already removed by
// another command do not count towards the limit.
func (r *replay) page(ctx context.Context, page deadletter.Page) error {
	rest := page.Entries()
	visited := r.report.Visited + len(rest)
	for len(rest) > 0 && r.room(page) > 0 {
		if ctx.Err() != nil {
			return ctx.Err()
		}
		var batch []*deadletter.Entry
		batch, rest = choose(r.filter, rest, r.room(page), r.isReadable)
		if len(batch) == 0 {
			break
		}
		if r.options.DryRun {
			r.report.Replayed += len(batch)
			continue
		}
		if err := throttle(ctx, r.options.Rate, len(batch), func() error {
			defer r.progress(visited - len(rest))
			return r.replay(ctx, page, batch)
		}); err != nil {
			return err
		}
	}
	r.progress(visited)
	if r.room(page) == 0 {
		return deadletter.ErrEnough
	}
	return ctx.Err()
}

// room returns the size of the next batch, or 0 at the limit.
func (r *replay) room(page deadletter.Page) int {
	return room(r.filter, r.batch(page), r.report.Replayed)
}

// isReadable reports whether e can be replayed, and counts it if not. Skipped entries do not count
// towards the limit, or a few of them would block every limited replay.
func (r *replay) isReadable(e *deadletter.Entry) bool {
	*e = *e.For(r.options.Target) // the page knows its entries by their addresses
	if e.Err != nil {
		r.report.Unreadable++
		return false
	}
	if r.tooLarge(e) {
		r.report.TooLarge++
		return false
	}
	return !r.isRefused(e)
}

// isRefused also counts the refusal.
func (r *replay) isRefused(e *deadletter.Entry) bool {
	if r.options.Check == nil {
		return false
	}
	err := r.options.Check(e.Record.Job)
	if err != nil {
		r.report.Refused++
		r.report.Refusal = cmp.Or(r.report.Refusal, err)
	}
	return err != nil
}

func (r *replay) tooLarge(e *deadletter.Entry) bool {
	const growth = 1 << 10 // more than encoding and Revive add to a stored job
	if limit := r.options.MaxSize; limit <= 0 || len(e.Stored)+growth <= limit {
		return false
	}
	job, err := r.options.Revive(e.Record.Job, time.Now())
	return err == nil && core.Size(job.As(r.options.Format).Append(nil)) > r.options.MaxSize
}

func (r *replay) progress(visited int) {
	r.report.Visited = visited
	if r.options.Progress != nil {
		r.options.Progress(r.report)
	}
}

// batch returns the batch size for page.
func (r *replay) batch(page deadletter.Page) int {
	batch := r.options.Batch
	if _, moves := page.(Mover); batch <= 0 && moves && r.direct {
		batch = moveBatch
	} else if batch <= 0 {
		batch = publishBatch
	}
	return paced(r.options.Rate, batch)
}

// replay moves one batch, or publishes it and then removes the confirmed entries.
func (r *replay) replay(ctx context.Context, page deadletter.Page, batch []*deadletter.Entry) error {
	msgs := make([]core.Message, len(batch))
	for i, e := range batch {
		job, err := r.options.Revive(e.Record.Job, time.Now())
		if err != nil {
			return err
		}
		msgs[i] = message(job.As(r.options.Format))
		msgs[i].Native = e.Native
	}
	if mover, ok := page.(Mover); ok && r.direct {
		moved, err := mover.Move(ctx, r.to, batch, msgs)
		if !errors.Is(err, errors.ErrUnsupported) {
			r.report.Replayed += moved
			if moved == len(msgs) {
				r.notify(msgs...)
			}
			return unconfirmed(err)
		}
		r.direct = false
	}
	for size := r.batch(page); len(batch) > 0; {
		if ctx.Err() != nil {
			return ctx.Err()
		}
		n := min(size, len(batch))
		if err := r.publish(ctx, page, batch[:n], msgs[:n]); err != nil {
			return err
		}
		batch, msgs = batch[n:], msgs[n:]
	}
	return nil
}

func (r *replay) publish(ctx context.Context, page deadletter.Page, batch []*deadletter.Entry, msgs []core.Message) error {
	var stored []*deadletter.Entry
	var failed error
	publish := r.to.Publish
	if to, ok := r.to.(Reviver); ok {
		publish = to.PublishRevived
	}
	confirming, cancel := wait.WithGrace(ctx, confirmGrace, math.MaxInt64)
	defer cancel()
	errs := publish(confirming, msgs)
	for i, e := range batch {
		if errs == nil || errs[i] == nil {
			stored = append(stored, e)
			r.notify(msgs[i])
		} else if failed == nil {
			failed = unconfirmed(fmt.Errorf("replay job %s: %w", e.ID, errs[i]))
		}
	}
	if len(stored) == 0 {
		return failed
	}
	if _, err := page.Remove(ctx, stored); err != nil {
		r.report.Doubled += len(stored)
		return unconfirmed(err)
	}
	r.report.Replayed += len(stored)
	return failed
}

// confirmGrace is how long an interrupted replay waits for the confirmation of its last batch.
// Without one the entries stay, although their jobs may have been stored.
const confirmGrace = 2 * time.Second

func (r *replay) notify(stored ...core.Message) {
	if r.options.Replayed == nil {
		return
	}
	for _, msg := range stored {
		if job, err := r.options.Format.Decode(msg.Body); err == nil {
			r.options.Replayed(job)
		}
	}
}

// Revive returns a copy of job for a replay. It resets the attempt to 1, increments meta.replayed
// and sets an existing dueAt to now. It removes the crash and deferral counts, the last error and
// an expired deadline. Another program's message is decoded again; see core.Job.DecodeAgain. A job
// with a checkpoint keeps that, and the payload to which it refers.
func Revive(job *core.Job, now time.Time) (*core.Job, error) {
	fresh := *job
	fresh.Attempt = 1
	if fresh.Checkpoint().Value == nil {
		fresh.DecodeAgain()
	}
	fresh.Meta.Delete("crashes", "deferred", "unhandled", "lastError")
	if deadline, set := fresh.Meta.Deadline(); set && !now.Before(deadline) {
		fresh.Meta.Delete("deadline")
	}
	if fresh.Meta.Get("dueAt") != nil {
		_ = fresh.Meta.Set("dueAt", now.UnixMilli()) // a number always encodes
	}
	if err := fresh.Meta.Set("replayed", job.Meta.Replayed()+1); err != nil {
		return nil, errors.New("replay job " + job.ID + ": its meta cannot be written")
	}
	return &fresh, nil
}

func message(job *core.Job) core.Message {
	priority, _ := job.Meta.Priority()
	return core.Message{
		Body: job.Append(nil), ID: job.ID, Type: job.Type,
		Key: job.OrderingKey(), Priority: priority,
	}
}
