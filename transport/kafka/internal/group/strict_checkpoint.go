package group

import (
	"context"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/transport/kafka/internal/saved"
)

// A record that is retried in place keeps its value, and a checkpoint does not fit the commit metadata. Without a
// shared store, the checkpoint therefore goes to the state topic, before the commit of its retry.

// storeCheckpoint calls done once the broker has c, or at once if c is nil.
func (s *Source) storeCheckpoint(e *entry, c *core.Checkpoint, done func(error)) {
	if c == nil {
		done(nil)
		return
	}
	p := e.part
	key := saved.CheckpointKeyOf(p.topicID, e.record)
	s.mu.Lock()
	p.checkpoints[key] = *c
	s.mu.Unlock()
	s.produceAsOwner(p, key.Record(s.cfg.State(), c), done)
}

var _ core.CheckpointKeeper = (*entry)(nil)

// KeptCheckpoint implements core.CheckpointKeeper.
func (e *entry) KeptCheckpoint() *core.Checkpoint {
	e.part.source.mu.Lock()
	defer e.part.source.mu.Unlock()
	return e.storedCheckpoint()
}

// storedCheckpoint returns nil unless the state topic has a checkpoint for e.
func (e *entry) storedCheckpoint() *core.Checkpoint {
	p := e.part
	if len(p.checkpoints) == 0 {
		return nil
	}
	c, isStored := p.checkpoints[saved.CheckpointKeyOf(p.topicID, e.record)]
	if !isStored {
		return nil
	}
	return &c
}

// forgetCheckpoint deletes the stored checkpoint of a finished record after the next commit.
func (p *partition) forgetCheckpoint(e *entry) {
	if e.storedCheckpoint() == nil {
		return
	}
	s, key := p.source, saved.CheckpointKeyOf(p.topicID, e.record)
	delete(p.checkpoints, key)
	p.onCommit(func(err error) {
		if err == nil {
			// A checkpoint that stays does no harm, because it applies only to a record that awaits a retry.
			s.sender.Send(context.Background(), key.Record(s.cfg.State(), nil), func(error) {})
		}
	})
}
