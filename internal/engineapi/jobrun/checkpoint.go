package jobrun

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"unicode/utf8"

	"github.com/goconsumer/consumer/internal/base/rawjson"
	"github.com/goconsumer/consumer/internal/engineapi/bounds"
)

// ErrNoWorker is the error of SaveCheckpointInTx outside an engine.
var ErrNoWorker = errors.New("save the checkpoint: pass the context of a handler that a worker runs")

// Checkpoints is the engine's side of the functions of this file, for one run. It gets only valid values.
type Checkpoints interface {
	Load(context.Context) ([]byte, error)
	Save(value []byte) error
	SaveWithoutYield(value []byte) error
	SaveInTx(ctx context.Context, exec Exec, value []byte) error
	Await(ctx context.Context, saved error) error
}

type foregroundKey struct{}

// WithCheckpoints returns a context for a call of a handler outside an engine.
func WithCheckpoints(ctx context.Context, c Checkpoints) context.Context {
	return context.WithValue(ctx, foregroundKey{}, c)
}

// CheckpointsFrom returns nil and no error outside a handler.
func CheckpointsFrom(ctx context.Context) (Checkpoints, error) {
	if run, ok := controlOf(ctx); ok {
		return run.Checkpoints()
	}
	c, _ := ctx.Value(foregroundKey{}).(Checkpoints)
	return c, nil
}

// CheckpointEnd says what a job needs of its CheckpointEntry after a delivery.
type CheckpointEnd uint8

const (
	// CheckpointNeeded means that the broker may lack the checkpoint, so a pending write is still made.
	CheckpointNeeded CheckpointEnd = iota
	// CheckpointInEnvelope means that the broker has it. A pending write is dropped, because it could
	// arrive after the job has ended.
	CheckpointInEnvelope
	// CheckpointObsolete means that the job has ended. The stored checkpoint is deleted soon.
	CheckpointObsolete
)

// LoadCheckpoint returns the running job's latest checkpoint, or nil if it has none. Its first call may
// read the CheckpointStore. The caller must not modify the value.
func LoadCheckpoint(ctx context.Context) (json.RawMessage, error) {
	c, err := CheckpointsFrom(ctx)
	if c == nil {
		return nil, err
	}
	return c.Load(ctx)
}

// SaveCheckpoint makes value the running job's checkpoint, and restarts its time limit. nil and null
// clear the checkpoint. It does no I/O. Outside a handler it only checks the value.
//
// The value is saved if the error is the run's first core.ErrYield, jobrun.ErrTimedOut or jobrun.ErrCancelled, and not after any other.
// The handler should return the error.
func SaveCheckpoint(ctx context.Context, value json.RawMessage) error {
	c, value, err := prepareSave(ctx, value)
	if c == nil {
		return err
	}
	return c.Save(value)
}

// SaveCheckpointWithoutYield is [SaveCheckpoint] for a caller that cannot pass a yield on, such as one
// that saves the value in a handler's final reply. It returns core.ErrYield only if an earlier save has.
func SaveCheckpointWithoutYield(ctx context.Context, value json.RawMessage) error {
	c, value, err := prepareSave(ctx, value)
	if c == nil {
		return err
	}
	return c.SaveWithoutYield(value)
}

// AwaitCheckpoint waits until the CheckpointStore has the value of a save. saved is the result of that
// [SaveCheckpoint], and is returned unless it is nil.
//
// The error wraps errors.ErrUnsupported if there is no store, and jobrun.ErrLost if a later run of the job has
// written to it. During an outage it wraps core.ErrUnavailable, and postpones the job if the handler returns it.
func AwaitCheckpoint(ctx context.Context, saved error) error {
	c, _ := CheckpointsFrom(ctx)
	if c == nil {
		return saved
	}
	return c.Await(ctx, saved)
}

// SaveCheckpointInTx is [SaveCheckpoint] in a transaction of the handler. The value counts only if that
// commits. The error wraps errors.ErrUnsupported unless the driver's deliveries are TxRewriters. After
// core.ErrYield the caller may commit or roll back; after any other error it must roll back.
func SaveCheckpointInTx(ctx context.Context, exec Exec, value json.RawMessage) error {
	c, value, err := prepareSave(ctx, value)
	switch {
	case err != nil:
		return err
	case c == nil:
		return ErrNoWorker
	}
	return c.SaveInTx(ctx, exec, value)
}

// prepareSave checks a value and returns a copy of it. The Checkpoints are nil after an error.
func prepareSave(ctx context.Context, value []byte) (Checkpoints, []byte, error) {
	value = bytes.Trim(value, " \t\r\n")
	err := checkCheckpoint(value)
	if err != nil {
		return nil, nil, err
	}
	c, err := CheckpointsFrom(ctx)
	if rawjson.IsNull(value) {
		return c, nil, err
	}
	return c, bytes.Clone(value), err
}

// checkCheckpoint does not quote the value, because its error reaches the log.
func checkCheckpoint(value []byte) error {
	switch {
	case len(value) == 0:
		return nil
	case len(value) > bounds.MaxCheckpointSize:
		return fmt.Errorf("%w: it has %d bytes, and the limit is %d", ErrInvalidCheckpoint, len(value), bounds.MaxCheckpointSize)
	case !utf8.Valid(value) || !rawjson.Valid(value):
		return fmt.Errorf("%w: it is not JSON in UTF-8", ErrInvalidCheckpoint)
	case rawjson.DeeperThan(value, bounds.MaxNesting):
		return fmt.Errorf("%w: it is nested more than %d levels deep", ErrInvalidCheckpoint, bounds.MaxNesting)
	}
	return nil
}
