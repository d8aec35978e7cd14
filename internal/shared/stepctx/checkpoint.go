package stepctx

import (
	"bytes"
	"context"
	"encoding/json"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/rawjson"
	"github.com/goconsumer/consumer/internal/engineapi/jobrun"
)

// A run that continues from a checkpoint does not repeat the skips before it. So they are stored around the
// handler's value, and whatever keeps, drops or rolls back the checkpoint does the same to them.

const skipsMember = `"consumer.skippedSteps"`

// JoinCheckpoint returns the stored form of a value. It leaves alone one that clears the checkpoint, or that a save refuses.
func JoinCheckpoint(value json.RawMessage, skips []string) json.RawMessage {
	if len(skips) == 0 || !json.Valid(value) || rawjson.IsNull(bytes.TrimSpace(value)) {
		return value
	}
	names, _ := json.Marshal(skips) // Strings always encode.
	stored := append([]byte("{"+skipsMember+":"), names...)
	return append(rawjson.AppendMember(stored, "value", value), '}')
}

// SplitCheckpoint reverses JoinCheckpoint.
func SplitCheckpoint(stored json.RawMessage) (value json.RawMessage, skips []string) {
	var joined struct {
		Skips []string        `json:"consumer.skippedSteps"`
		Value json.RawMessage `json:"value"`
	}
	if !bytes.Contains(stored, []byte(skipsMember)) {
		return stored, nil
	}
	err := json.Unmarshal(stored, &joined)
	if err != nil || len(joined.Skips) == 0 {
		return stored, nil
	}
	return joined.Value, joined.Skips
}

// LoadCheckpoint is jobrun.LoadCheckpoint with only the handler's value.
func LoadCheckpoint(ctx context.Context) (json.RawMessage, error) {
	stored, err := jobrun.LoadCheckpoint(ctx)
	value, _ := SplitCheckpoint(stored)
	return value, err
}

// WithCurrentCheckpoint is core.WithCurrentCheckpoint with only the handler's value.
func WithCurrentCheckpoint(ctx context.Context, job *core.Job) *core.Job {
	job = core.WithCurrentCheckpoint(ctx, job)
	stored := job.Checkpoint()
	value, skips := SplitCheckpoint(stored.Value)
	if skips == nil {
		return job
	}
	return job.WithCheckpoint(core.Checkpoint{Value: value, Saves: stored.Saves})
}
