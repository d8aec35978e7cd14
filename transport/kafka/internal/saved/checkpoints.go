package saved

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/goconsumer/consumer/core"
)

const checkpointKind = "checkpoint"

// CheckpointKey names a job's record in a way that no later record shares, even after its topic is recreated or truncated.
type CheckpointKey string

// CheckpointKeyOf returns the key for a record of the topic with this id.
func CheckpointKeyOf(topicID [16]byte, job *kgo.Record) CheckpointKey {
	return CheckpointKey(fmt.Sprintf("%s/%s/%x/%d/%d/%d", checkpointKind, job.Topic, topicID, job.Partition, job.LeaderEpoch, job.Offset))
}

// Checkpoints has those of the jobs that are retried in place.
type Checkpoints map[CheckpointKey]core.Checkpoint

// Record returns the record that stores a checkpoint, or that deletes it if c is nil.
func (k CheckpointKey) Record(topic string, c *core.Checkpoint) *kgo.Record {
	r := &kgo.Record{Topic: topic, Key: []byte(k)}
	if c != nil {
		r.Value = append(binary.AppendVarint(nil, c.Saves), c.Value...)
	}
	return r
}

func (all Checkpoints) apply(r *kgo.Record) error {
	key := CheckpointKey(r.Key)
	if r.Value == nil {
		delete(all, key)
		return nil
	}
	saves, size := binary.Varint(r.Value)
	if size <= 0 {
		return errors.New("it is not a checkpoint")
	}
	c := core.Checkpoint{Saves: saves}
	if len(r.Value) > size {
		c.Value = bytes.Clone(r.Value[size:])
	}
	all[key] = c
	return nil
}
