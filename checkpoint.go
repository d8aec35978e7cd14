package consumer

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/database"
	"github.com/goconsumer/consumer/internal/base/jsonloss"
	"github.com/goconsumer/consumer/internal/base/rawjson"
	"github.com/goconsumer/consumer/internal/engineapi/jobrun"
	"github.com/goconsumer/consumer/internal/shared/jobresult"
	"github.com/goconsumer/consumer/internal/shared/stepctx"
)

// Errors of saving a checkpoint, for errors.Is.
var (
	// ErrYield means that the checkpoint is saved, and that the job should continue in another run, for
	// example because the worker is stopping. Return it: the job is requeued without using an attempt.
	// A handler that goes on has yielded all the same, and its later saves and its result do not count.
	ErrYield = core.ErrYield
	// ErrInvalidCheckpoint means that JSON cannot carry the value, or that it has more than 64 KiB. The previous checkpoint stays.
	ErrInvalidCheckpoint = jobrun.ErrInvalidCheckpoint
)

// LoadCheckpoint returns what the calling handler's job has last saved, in this run or an earlier one. It
// is the zero value if there is no checkpoint. A number in an interface becomes a [json.Number].
//
// If the checkpoint does not fit T, returning the error makes the job wait for a deploy, like one without a handler.
func LoadCheckpoint[T any](ctx context.Context) (checkpoint T, err error) {
	raw, err := stepctx.LoadCheckpoint(ctx)
	if raw == nil {
		return checkpoint, err
	}
	decoder := json.NewDecoder(bytes.NewReader(raw))
	decoder.UseNumber()
	var decoded T
	err = decoder.Decode(&decoded)
	if err != nil {
		return checkpoint, jobresult.Misfit(fmt.Errorf("decode the checkpoint: %w", rawjson.WithoutData(err, &decoded)))
	}
	return decoded, nil
}

// SaveCheckpoint records how far the calling handler has come, and restarts its time limit. The job gets
// the value back after a retry or a deploy, and with a state store after a crash. nil clears it.
//
// It does no I/O, so it can follow every item. Return its error, which is usually [ErrYield]:
//
//	for i := next; i < len(rows); i++ {
//		store(rows[i])
//		if err := consumer.SaveCheckpoint(ctx, i+1); err != nil {
//			return err
//		}
//	}
//
// A bulk handler passes the context of one job.
func SaveCheckpoint(ctx context.Context, value any) error {
	raw, err := prepareCheckpoint(ctx, value)
	if err != nil {
		return err
	}
	return jobrun.SaveCheckpoint(ctx, raw)
}

// SaveCheckpointAndWait is [SaveCheckpoint] that waits until the state store has the value, so that no
// crash repeats the work before it. While the store is down, returning the error postpones the job,
// which keeps the value. Without a store the error wraps errors.ErrUnsupported.
func SaveCheckpointAndWait(ctx context.Context, value any) error {
	raw, err := prepareCheckpoint(ctx, value)
	if err != nil {
		return err
	}
	return jobrun.AwaitCheckpoint(ctx, jobrun.SaveCheckpoint(ctx, raw))
}

// SaveCheckpointInTx is [SaveCheckpoint] inside tx, so that the checkpoint and the handler's writes commit
// together or not at all. The queue must be on the PostgreSQL transport, in the database of tx.
//
// Call it last before the commit. After an error, roll back and return it.
func SaveCheckpointInTx(ctx context.Context, tx database.Tx, value any) error {
	raw, err := prepareCheckpoint(ctx, value)
	switch {
	case err != nil:
		return err
	case isUnderTest(ctx):
		// The value counts as committed. After a yield, the handler would roll back the work behind it.
		return jobrun.SaveCheckpointWithoutYield(ctx, raw)
	case tx.Exec == nil || tx.Dialect != database.Postgres:
		return fmt.Errorf("%w: SaveCheckpointInTx needs a transaction from postgres.Tx or postgres.PgxTx", ErrInvalid)
	}
	return jobrun.SaveCheckpointInTx(ctx, tx.Exec, raw)
}

// prepareCheckpoint returns the JSON of a value that the calling handler may save.
func prepareCheckpoint(ctx context.Context, value any) (json.RawMessage, error) {
	skips, err := stepctx.BeforeCheckpoint(ctx, nil, nil)
	if err != nil {
		return nil, err
	}
	raw, err := encodeCheckpoint(value)
	return stepctx.JoinCheckpoint(raw, skips), err
}

// encodeCheckpoint keeps a json.RawMessage as it is. A []byte becomes base64, as LoadCheckpoint expects.
func encodeCheckpoint(value any) (json.RawMessage, error) {
	binary, isBinary := value.([]byte)
	if isBinary {
		value = &binary
	}
	raw, err := rawjson.Marshal(value)
	if err == nil {
		err = jsonloss.Check(value)
	}
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrInvalidCheckpoint, err)
	}
	return raw, nil
}
