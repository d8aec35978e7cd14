package core

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"unicode/utf8"

	"github.com/goconsumer/consumer/internal/base/rawjson"
	"github.com/goconsumer/consumer/internal/engineapi/bounds"
	"github.com/goconsumer/consumer/internal/engineapi/jobrun"
)

// ErrYield is returned by a save if the job should continue in another run. The checkpoint is saved. A
// handler that returns the error has its job requeued at once, which uses no attempt and no deferral.
//
// The job yields whatever the handler returns, and the run's later saves keep nothing. A handler that takes the
// error for the failure of an item would otherwise skip work.
//
// A handler may also return it unasked. Without a new checkpoint, that is a deferral.
var ErrYield error = &Result{Status: StatusDefer, Err: errors.New("the job yields at its checkpoint")}

var errWholeBulkCall = errors.New("a checkpoint belongs to one job: in a bulk handler, pass the context of that job")

// LoadCheckpoint returns the running job's latest checkpoint, or nil if it has none. Its first call may
// read the CheckpointStore. The caller must not modify the value.
func LoadCheckpoint(ctx context.Context) (json.RawMessage, error) {
	c, err := checkpointerFrom(ctx)
	if c == nil {
		return nil, err
	}
	return c.load(ctx)
}

// SaveCheckpoint makes value the running job's checkpoint, and restarts its time limit. nil and null
// clear the checkpoint. It does no I/O. Outside a handler it only checks the value.
//
// The value is saved if the error is the run's first [ErrYield], jobrun.ErrTimedOut or jobrun.ErrCancelled, and not after any other.
// The handler should return the error.
func SaveCheckpoint(ctx context.Context, value json.RawMessage) error {
	c, value, err := prepareSave(ctx, value)
	if c == nil {
		return err
	}
	return c.noteYield(c.save(value))
}

// SaveCheckpointWithoutYield is [SaveCheckpoint] for a caller that cannot pass a yield on, such as one
// that saves the value in a handler's final reply. It returns [ErrYield] only if an earlier save has.
func SaveCheckpointWithoutYield(ctx context.Context, value json.RawMessage) error {
	c, value, err := prepareSave(ctx, value)
	if c == nil {
		return err
	}
	err = c.save(value)
	if errors.Is(err, ErrYield) && !c.yielded.Load() {
		return nil
	}
	return err
}

// AwaitCheckpoint waits until the CheckpointStore has the value of a save. saved is the result of that
// [SaveCheckpoint], and is returned unless it is nil.
//
// The error wraps errors.ErrUnsupported if there is no store, and jobrun.ErrLost if a later run of the job has
// written to it. During an outage it wraps [ErrUnavailable], and postpones the job if the handler returns it.
func AwaitCheckpoint(ctx context.Context, saved error) error {
	c, _ := checkpointerFrom(ctx)
	saveFailed := saved != nil && !errors.Is(saved, ErrYield)
	if c == nil || saveFailed {
		return saved
	}
	// A yield takes precedence over an outage, because the envelope then keeps the value.
	return cmp.Or(saved, c.flush(ctx))
}

// SaveCheckpointInTx is [SaveCheckpoint] in a transaction of the handler. The value counts only if that
// commits. The error wraps errors.ErrUnsupported unless the driver's deliveries are TxRewriters. After
// [ErrYield] the caller may commit or roll back; after any other error it must roll back.
func SaveCheckpointInTx(ctx context.Context, exec ExecFunc, value json.RawMessage) error {
	c, value, err := prepareSave(ctx, value)
	switch {
	case err != nil:
		return err
	case c == nil || c.task == nil:
		return errors.New("save the checkpoint: pass the context of a handler that a worker runs")
	}
	return c.noteYield(c.saveInTx(ctx, exec, value))
}

// WithCurrentCheckpoint returns job with the latest checkpoint of ctx's run, for a handler that passes
// the envelope to another program. It does no I/O.
func WithCurrentCheckpoint(ctx context.Context, job *Job) *Job {
	t := taskFrom(ctx)
	if t != nil && t.checkpointer.Load() == nil && !t.job.mayHaveCheckpoint() {
		return job
	}
	c, _ := checkpointerFrom(ctx)
	if c == nil {
		return job
	}
	return job.WithCheckpoint(c.latest())
}

type foregroundKey struct{}

// WithForegroundCheckpoint returns a context for a call of a handler outside an engine. The handler
// loads start, and what it saves stays in memory.
func WithForegroundCheckpoint(ctx context.Context, start Checkpoint) context.Context {
	return context.WithValue(ctx, foregroundKey{}, &checkpointer{current: start, saves: start.Saves})
}

// checkpointerFrom returns nil and no error outside a handler.
func checkpointerFrom(ctx context.Context) (*checkpointer, error) {
	run, inRun := runContextFrom(ctx)
	switch {
	case !inRun:
		c, _ := ctx.Value(foregroundKey{}).(*checkpointer)
		return c, nil
	case run.task == nil:
		return nil, errWholeBulkCall
	}
	return run.task.useCheckpointer(), nil
}

// prepareSave checks a value and returns a copy of it. The checkpointer is nil after an error.
func prepareSave(ctx context.Context, value []byte) (*checkpointer, []byte, error) {
	value = bytes.Trim(value, " \t\r\n")
	err := checkCheckpoint(value)
	if err != nil {
		return nil, nil, err
	}
	c, err := checkpointerFrom(ctx)
	return c, bytes.Clone(nilIfNull(value)), err
}

// checkCheckpoint does not quote the value, because its error reaches the log.
func checkCheckpoint(value []byte) error {
	switch {
	case len(value) == 0:
		return nil
	case len(value) > bounds.MaxCheckpointSize:
		return fmt.Errorf("%w: it has %d bytes, and the limit is %d", jobrun.ErrInvalidCheckpoint, len(value), bounds.MaxCheckpointSize)
	case !utf8.Valid(value) || !rawjson.Valid(value):
		return fmt.Errorf("%w: it is not JSON in UTF-8", jobrun.ErrInvalidCheckpoint)
	case rawjson.DeeperThan(value, bounds.MaxNesting):
		return fmt.Errorf("%w: it is nested more than %d levels deep", jobrun.ErrInvalidCheckpoint, bounds.MaxNesting)
	}
	return nil
}
