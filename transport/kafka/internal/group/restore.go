package group

import (
	"context"
	"fmt"
	"maps"
	"math"
	"slices"
	"sync"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/goconsumer/consumer/transport/kafka/internal/offsets"
	"github.com/goconsumer/consumer/transport/kafka/internal/saved"
)

type committedOffsets map[topicPartition]kadm.Offset

// logState describes a partition's log as its leader reports it.
type logState struct {
	topicID    [16]byte
	start, end int64
	epochEnd   int64 // end offset of the committed leader epoch; math.MaxInt64 if unknown
}

// restoreAll returns the partitions of a new assignment. It reads the state topic only for a missing commit or a retry.
func (m *member) restoreAll(ctx context.Context, logs map[topicPartition]logState, committed committedOffsets) (parts []*partition, _ error) {
	s := m.source
	readState := sync.OnceValues(func() (*saved.State, error) { return s.cfg.ReadState(ctx) })
	for tp, log := range logs {
		p := newPartition(m, tp, log.topicID)
		commit, hasCommit := committed[tp]
		if !hasCommit { // It may have expired.
			state, err := readState()
			if err != nil {
				return nil, err
			}
			commit, hasCommit = state.Commit(tp.topic, log.topicID, tp.number)
			p.dirty = true
		}
		if hasCommit {
			p.restore(commit, log)
		} else {
			p.progress.Base = s.starts.of(tp, log)
		}
		if len(p.retries) > 0 {
			state, err := readState()
			if err != nil {
				return nil, err
			}
			p.checkpoints = maps.Clone(state.Checkpoints)
		}
		parts = append(parts, p)
	}
	return parts, nil
}

// restore loads the state of a new assignment from the previous owner's commit and validates
// it against the log. A recreated topic, a truncation or a loss to retention is logged as an
// error. It needs no lock, because p is not shared yet.
func (p *partition) restore(c kadm.Offset, log logState) {
	p.progress.Base = c.At
	p.leaderEpoch = c.LeaderEpoch
	logError := func(format string, args ...any) {
		p.source.log.Error("kafka.offset", "topic", p.topic, "partition", p.number,
			"committed", c.At, "log_start", log.start, "log_end", log.end, "error", fmt.Sprintf(format, args...))
	}
	meta, err := offsets.Decode(c.Metadata, c.At)
	if err != nil {
		if offsets.IsMetadata(c.Metadata) {
			logError("the commit metadata cannot be read and may be from a newer version: finished jobs above the committed offset run again, and in-place retries start over")
		}
		meta = &offsets.Metadata{}
	}
	if meta.TopicID != log.topicID && meta.TopicID != [16]byte{} && log.topicID != [16]byte{} {
		logError("the topic was deleted and recreated: consuming from its start at offset %d", log.start)
		p.progress.Base = log.start
		p.leaderEpoch = -1
		p.dirty = true
		return
	}
	p.progress.Finished = meta.Finished
	p.positionIDs = meta.HasPositionIDs()
	end := min(log.epochEnd, log.end)
	p.retries = meta.Retries.Below(end)
	switch known := max(p.progress.Top(), meta.Retries.End()); {
	case end < known:
		logError("the log was truncated at offset %d after the group had reached %d: all records from %[1]d on will run", end, known)
		p.progress.Truncate(end)
		p.positionIDs = false
		p.dirty = true
	case p.progress.Base < log.start:
		logError("retention deleted %d records before they were finished: "+retentionFix, log.start-p.progress.Base)
		p.finish(p.progress.Base, log.start)
	}
	if meta.Owner != [8]byte{} {
		p.handover = handover{reserved: offsets.AfterCrash(meta, c.At, log.end), oldest: max(p.source.latest().Binding.Concurrency, 1), end: log.end}
	}
	if meta.Owner == p.owner() {
		p.crashes = offsets.AfterHandover(meta)
	} else {
		p.crashes = offsets.AfterCrash(meta, c.At, log.end)
	}
}

const retentionFix = "keep the topic's retention longer than the group's backlog"

// describeLogs returns the state of each given partition. Every leader must respond, because
// a commit that cannot be validated may belong to a different log.
func (m *member) describeLogs(ctx context.Context, parts map[string][]int32, committed committedOffsets) (map[topicPartition]logState, error) {
	adm, names := kadm.NewClient(m.client), slices.Collect(maps.Keys(parts))
	var epochs kadm.OffsetForLeaderEpochRequest
	for tp, c := range committed {
		if c.LeaderEpoch >= 0 && slices.Contains(parts[tp.topic], tp.number) {
			epochs.Add(tp.topic, tp.number, c.LeaderEpoch)
		}
	}
	metadata, err := adm.Metadata(ctx, names...)
	if err != nil {
		return nil, fmt.Errorf("describe topics: %w", err)
	}
	starts, err := adm.ListStartOffsets(ctx, names...)
	if err != nil {
		return nil, fmt.Errorf("list start offsets: %w", err)
	}
	ends, err := adm.ListEndOffsets(ctx, names...)
	if err != nil {
		return nil, fmt.Errorf("list end offsets: %w", err)
	}
	var epochEnds kadm.OffsetsForLeaderEpochs
	if len(epochs) > 0 {
		epochEnds, err = adm.OffsetForLeaderEpoch(ctx, epochs)
		if err != nil {
			return nil, fmt.Errorf("list the end offsets of leader epochs: %w", err)
		}
	}
	logs := map[topicPartition]logState{}
	for topic, numbers := range parts {
		for _, number := range numbers {
			start, hasStart := starts.Lookup(topic, number)
			end, hasEnd := ends.Lookup(topic, number)
			if !hasStart || !hasEnd || start.Err != nil || end.Err != nil {
				return nil, fmt.Errorf("the leader of topic %s, partition %d is not available", topic, number)
			}
			log := logState{topicID: metadata.Topics[topic].ID, start: start.Offset, end: end.Offset, epochEnd: math.MaxInt64}
			if e, ok := epochEnds[topic][number]; ok && e.Err == nil && e.EndOffset >= 0 {
				log.epochEnd = e.EndOffset
			}
			logs[topicPartition{topic, number}] = log
		}
	}
	return logs, nil
}
