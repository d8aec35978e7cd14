// Package retention deletes the records that are older than the brokers' default retention and finished. It applies to
// a group's retry topics, and to the topics of jobs and events that this driver has created, from which Kafka itself
// deletes nothing.
package retention

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/goconsumer/consumer/internal/shared/setuperr"
	"github.com/goconsumer/consumer/transport/kafka/internal/cluster"
	"github.com/goconsumer/consumer/transport/kafka/internal/queue"
	"github.com/goconsumer/consumer/transport/kafka/internal/topics"
)

const (
	// Interval is the time between two calls of Apply by a group, or by a publisher of events.
	Interval = time.Hour
	// After overdue, a worker would have deleted a record.
	overdue = 2 * Interval
	// timeout limits a call of Try, and is the pause after a fault that may pass.
	timeout = time.Minute
)

// Try is Apply with a timeout. It logs an error, and returns the time until its next call.
func Try(ctx context.Context, cfg *queue.Config) time.Duration {
	limited, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	adm, release, err := cfg.Shared.Admin.Use()
	if err == nil {
		defer release()
		err = Apply(limited, cfg, adm)
	}
	if err != nil && ctx.Err() == nil {
		cfg.Binding.Logger.Warn("kafka.trim", "hint", "finished records stay beyond the brokers' default retention", "error", err)
	}
	if err != nil && !setuperr.Is(err) {
		return timeout
	}
	return Interval
}

// Apply deletes what it can, and returns one of the errors. A publisher of events deletes only overdue records, so it
// has nothing to do if one of our workers subscribes.
func Apply(ctx context.Context, cfg *queue.Config, adm *cluster.Admin) error {
	var grace time.Duration
	if cfg.Binding.IsTopic {
		grace = overdue
	}
	all, err := findExpired(ctx, cfg, adm, grace)
	for _, e := range all {
		err = cmp.Or(e.deleteFinished(ctx, cfg, adm), err)
	}
	return err
}

// expired has the records of a topic that are old enough to be deleted, and that the process's own group has finished.
type expired struct {
	topic kadm.TopicDetail
	// start and end have only the partitions with such records.
	start, end map[int32]int64
}

// findExpired leaves out the records whose retention has ended less than grace ago.
func findExpired(ctx context.Context, cfg *queue.Config, adm *cluster.Admin, grace time.Duration) (all []expired, _ error) {
	state, names, err := describe(ctx, cfg, adm)
	if err != nil {
		return nil, err
	}
	names = slices.DeleteFunc(names, func(name string) bool {
		return !state.Details.Has(name) || (cfg.IsJobTopic(name) && !state.IsManaged(name))
	})
	if len(names) == 0 || state.DefaultRetention(names[0]) == 0 {
		return nil, nil
	}
	young, err := cluster.OffsetsAt(ctx, adm, time.Now().Add(-state.DefaultRetention(names[0])-grace), names...)
	if err != nil {
		return nil, err
	}
	starts, err := adm.ListStartOffsets(ctx, names...)
	if err := cmp.Or(err, starts.Error()); err != nil {
		return nil, cluster.Wrap("list start offsets", err)
	}
	own := young.Offsets() // A publisher has no group.
	if !cfg.Binding.IsTopic {
		own, err = cfg.Positions(ctx, adm)
		if err != nil {
			return nil, cluster.Wrap("fetch the offsets of group "+cfg.Group, err)
		}
	}
	for _, name := range names {
		e := expired{topic: state.Details[name], start: map[int32]int64{}, end: map[int32]int64{}}
		for number, start := range starts[name] {
			end := min(young[name][number].Offset, own[name][number].At)
			if end > start.Offset {
				e.start[number] = start.Offset
				e.end[number] = end
			}
		}
		if len(e.end) > 0 {
			all = append(all, e)
		}
	}
	return all, nil
}

// describe returns the topics that a process reads, or the one of a publisher of events.
func describe(ctx context.Context, cfg *queue.Config, adm *cluster.Admin) (state topics.State, names []string, err error) {
	if cfg.Binding.IsTopic {
		state, err = cfg.Event().Describe(ctx, adm)
		return state, []string{cfg.Topic}, err
	}
	state, err = cfg.Describe(ctx, adm, topics.Periodic())
	return state, cfg.Consumed(state.Details), err
}

func (e expired) deleteFinished(ctx context.Context, cfg *queue.Config, adm *cluster.Admin) error {
	readers, err := readersOf(ctx, cfg, adm, e.topic)
	if err != nil {
		return err
	}
	below := kadm.Offsets{}
	for number, end := range e.end {
		for _, positions := range readers {
			end = min(end, positions[number])
		}
		if end > e.start[number] {
			below.AddOffset(e.topic.Topic, number, end, -1)
		}
	}
	if len(below) == 0 {
		return nil
	}
	// The records of a recreated topic have not run.
	now, err := adm.DescribeTopics(ctx, e.topic.Topic)
	if err != nil || now[e.topic.Topic].ID != e.topic.ID {
		return cluster.WrapNeeding("DESCRIBE", "describe topic "+e.topic.Topic, err)
	}
	deleted, err := adm.DeleteRecords(ctx, below)
	return cluster.WrapNeeding("DELETE", "delete the finished records of topic "+e.topic.Topic, cmp.Or(err, deleted.Error()))
}
