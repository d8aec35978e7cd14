package core

import (
	"bytes"
	"encoding/json"
	"strconv"

	"github.com/goconsumer/consumer/internal/base/rawjson"
	"github.com/goconsumer/consumer/internal/engineapi/bounds"
)

// The top-level members of an envelope that hold its checkpoint. They are part of Job.extra, so a job
// without them is no larger.
const (
	checkpointMember = "checkpoint"
	savesMember      = "checkpointSaves"
)

// maxSaves bounds the count that a producer can set. It leaves room for further saves, also in a float64.
const maxSaves = 1 << 50

// Checkpoint is the progress of a job.
type Checkpoint struct {
	// Value is the JSON that the handler saved. It is nil if there is none, and must not be modified.
	Value json.RawMessage
	// Saves counts the job's saves. Of two copies of a checkpoint, the one with more is the later.
	Saves int64
}

// IsZero reports whether the job has never had a checkpoint. A cleared one is not zero.
func (c Checkpoint) IsZero() bool { return c.Value == nil && c.Saves == 0 }

// Checkpoint returns the checkpoint in the job's envelope. The copy of the job that a handler gets has
// none, so that no job inherits it; a handler calls jobrun.LoadCheckpoint.
func (j *Job) Checkpoint() (c Checkpoint) {
	if !j.mayHaveCheckpoint() {
		return c
	}
	var m rawjson.Member
	// The first comma of extra takes the place of an object's brace.
	for o := rawjson.OpenObject(j.extra, 0); o.Next(&m); {
		value := m.Value.Of(j.extra)
		switch string(m.Name(j.extra)) {
		case checkpointMember:
			c.Value = nilIfNull(value)
		case savesMember:
			saves, _ := rawjson.Int(value)
			c.Saves = min(max(saves, 0), maxSaves)
		}
	}
	return c
}

func (j *Job) mayHaveCheckpoint() bool {
	return len(j.extra) > 0 && bytes.Contains(j.extra, []byte(`"`+checkpointMember))
}

func nilIfNull(value []byte) []byte {
	if rawjson.IsNull(value) {
		return nil
	}
	return value
}

// WithCheckpoint returns a copy of the job whose envelope has c. The zero Checkpoint removes it.
// c.Value must be valid JSON.
func (j *Job) WithCheckpoint(c Checkpoint) *Job {
	var extra []byte
	var m rawjson.Member
	for o := rawjson.OpenObject(j.extra, 0); len(j.extra) > 0 && o.Next(&m); {
		name := string(m.Name(j.extra))
		if name != checkpointMember && name != savesMember {
			extra = append(extra, ',')
			extra = append(extra, j.extra[m.Key.Start:m.Value.End]...)
		}
	}
	if c.Value != nil {
		extra = append(extra, `,"`+checkpointMember+`":`...)
		extra = append(extra, c.Value...)
	}
	if c.Saves > 0 {
		extra = append(extra, `,"`+savesMember+`":`...)
		extra = strconv.AppendInt(extra, c.Saves, 10)
	}
	changed := *j
	changed.extra = extra
	return &changed
}

// checkpointRoom returns the bytes of the envelope that do not count towards max_size. A save must not
// make a job too large to continue.
func (j *Job) checkpointRoom() int {
	const names = len(`,"":,"":9223372036854775807` + checkpointMember + savesMember)
	c := j.Checkpoint()
	if c.IsZero() {
		return 0
	}
	return min(len(c.Value), bounds.MaxCheckpointSize) + names
}
