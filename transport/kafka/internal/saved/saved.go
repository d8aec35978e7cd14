// Package saved encodes and reads the state topic of a group. That compacted topic has what the group's commits
// cannot hold, and a copy that outlasts them. Its records are stored data, so their keys and values must stay readable.
package saved

import (
	"context"
	"fmt"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/goconsumer/consumer/transport/kafka/internal/cluster"
)

// State is the content of a state topic.
type State struct {
	Owner       *Owner // nil if no worker has started
	Checkpoints Checkpoints
	positions   map[string]Position
}

// Read returns the latest value of each key. A topic that does not exist is empty.
func Read(ctx context.Context, adm *cluster.Admin, topic string) (*State, error) {
	bounds, err := cluster.BoundsOf(ctx, adm, topic)
	if err != nil {
		return nil, err
	}
	s := &State{Checkpoints: Checkpoints{}, positions: map[string]Position{}}
	for reader := adm.NewReader(topic, bounds.Start, bounds.End); len(reader.Next) > 0; {
		records, err := reader.Read(ctx)
		if err != nil {
			return nil, err
		}
		for _, r := range records {
			if err := s.apply(r); err != nil {
				return nil, fmt.Errorf("read record %d of topic %s: %w", r.Offset, topic, err)
			}
		}
	}
	return s, nil
}

// apply ignores the kinds of records that a later release may add.
func (s *State) apply(r *kgo.Record) error {
	switch kind, _, _ := strings.Cut(string(r.Key), "/"); kind {
	case checkpointKind:
		return s.Checkpoints.apply(r)
	case positionKind:
		return s.applyPosition(r)
	case ownerKind:
		return s.applyOwner(r)
	}
	return nil
}
