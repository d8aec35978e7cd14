// Package inspect reads the state of a queue without joining its group: job counts, the age of
// the backlog, settings that can lose jobs, and the findings of the doctor command.
package inspect

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/transport/kafka/internal/cluster"
	"github.com/goconsumer/consumer/transport/kafka/internal/dlq"
	"github.com/goconsumer/consumer/transport/kafka/internal/offsets"
	"github.com/goconsumer/consumer/transport/kafka/internal/queue"
	"github.com/goconsumer/consumer/transport/kafka/internal/topics"
)

// sampleInterval is the longest time between two calls of Stats that use the same connections.
const sampleInterval = 2 * time.Minute

// Stats counts the group's unfinished records. Kafka cannot tell running jobs from ready ones, so
// inFlight supplies the local count, if there is one. An in-place retry that is not due counts as
// delayed, and also as lag. A due record in a retry topic counts as ready while no worker runs.
func Stats(ctx context.Context, cfg *queue.Config, inFlight func(*queue.Config) (int64, bool)) (stats core.QueueStats, err error) {
	adm, release, err := cfg.Shared.Admin.UseAndKeep(sampleInterval)
	if err != nil {
		return stats, err
	}
	defer release()
	ctx, cancel := cluster.WithTimeout(ctx)
	defer cancel()
	lag, err := readLag(ctx, cfg, adm)
	if err != nil {
		return stats, err
	}
	dead, err := (&dlq.Store{Config: cfg}).CountWith(ctx, adm)
	if err != nil {
		return stats, err
	}
	ready := lag.jobs - lag.inPlace + lag.taken
	var due dueRecords
	if n, ok := inFlight(cfg); ok {
		ready = max(ready-n, 0)
		stats.InFlight = &n
	} else if !lag.jobsUnknown {
		due = readDue(ctx, cfg, adm, lag)
	}
	// Records may have arrived since the lag was read.
	due.count = min(due.count, max(lag.retries-lag.taken, 0))
	ready += due.count
	stats.Delayed = new(lag.retries - lag.taken - due.count + lag.inPlace)
	stats.Dead = &dead
	stats.Blocked = lag.openTransaction
	stats.Partitions = lag.partitions
	if !lag.jobsUnknown {
		stats.Ready = &ready
		stats.Lag = &lag.jobs
	}
	if ready > 0 {
		stats.OldestSeconds = oldestSeconds(ctx, cfg, adm, lag.behind)
	}
	if !due.earliest.IsZero() {
		stats.OldestSeconds = new(max(time.Since(due.earliest).Seconds(), *cmp.Or(stats.OldestSeconds, new(0.0))))
	}
	return stats, nil
}

// groupLag counts unfinished records.
type groupLag struct {
	// jobs counts the unfinished records of the job topics, and retries those of the retry topics.
	jobs, retries int64
	partitions    int // see jobPartitions
	// behind names the job topics that have unfinished records.
	behind []string
	// inPlace is how many of jobs wait for an in-place retry.
	inPlace int64
	// taken is how many of retries are due and have been taken by a worker.
	taken       int64
	jobsUnknown bool // the broker or the user's ACLs do not reveal the group's offsets

	// openTransaction describes the records that the group has reached and cannot read yet, or is "".
	openTransaction string

	// retriesBehind names the retry topics that have unfinished records.
	retriesBehind []string
	commits       kadm.OffsetResponses
}

func readLag(ctx context.Context, cfg *queue.Config, adm *cluster.Admin) (lag groupLag, err error) {
	existing, err := cfg.Find(ctx, adm, append(cfg.Named(), cfg.Retries()...), topics.Periodic())
	if err != nil {
		return lag, err
	}
	// A job that changes topic is produced first and committed afterwards. The commits are read before the
	// end offsets, so such a job is counted in at least one of its two topics.
	commits, err := cfg.Commits(ctx, adm)
	lag.jobsUnknown = errors.Is(err, queue.ErrCommitsHidden)
	if err != nil && !lag.jobsUnknown {
		return lag, cluster.Wrap("fetch the offsets of group "+cfg.ConsumerGroup(), err)
	}
	lag.commits = commits
	lag.partitions = jobPartitions(cfg, existing)
	var shared kadm.ShareOffsets
	if cfg.Share {
		shared, err = cluster.ShareOffsets(ctx, adm, cfg.Group)
		lag.jobsUnknown = err != nil
	}
	names := cfg.Consumed(existing)
	starts, err := adm.ListStartOffsets(ctx, names...)
	if err != nil {
		return lag, cluster.Wrap("list start offsets", err)
	}
	ends, err := adm.ListEndOffsets(ctx, names...)
	if err != nil {
		return lag, cluster.Wrap("list end offsets", err)
	}
	starts.Each(func(start kadm.ListedOffset) {
		end, ok := ends.Lookup(start.Topic, start.Partition)
		if !ok || start.Err != nil || end.Err != nil {
			return
		}
		n := end.Offset - start.Offset
		if commit, ok := commits.Lookup(start.Topic, start.Partition); ok && commit.At >= start.Offset {
			n = max(end.Offset-commit.At, 0)
			if meta, err := offsets.Decode(commit.Metadata, commit.At); err == nil {
				for _, r := range meta.Finished {
					n -= r.To - r.From
				}
				lag.inPlace += int64(meta.Retries.Waiting(time.Now()))
				if cfg.IsRetry(start.Topic) {
					lag.taken += countInFlight(meta.Records)
				}
			}
		}
		before := lag.jobs
		switch o, ok := shared[start.Topic][start.Partition]; {
		case cfg.IsRetry(start.Topic):
			lag.retries += n
			if n > 0 && !slices.Contains(lag.retriesBehind, start.Topic) {
				lag.retriesBehind = append(lag.retriesBehind, start.Topic)
			}
		case !ok || o.Err != nil || o.StartOffset < 0: // a consumer group, or a new share group
			lag.jobs += n
		case o.Lag >= 0: // excludes records that were acknowledged out of order
			lag.jobs += o.Lag
		default:
			lag.jobs += max(end.Offset-o.StartOffset, 0)
		}
		if lag.jobs > before && !slices.Contains(lag.behind, start.Topic) {
			lag.behind = append(lag.behind, start.Topic)
		}
	})
	lag.openTransaction = describeOpenTransaction(ctx, adm, lag, ends)
	return lag, nil
}

// describeOpenTransaction finds a partition in which the group has read all that precedes an open transaction.
func describeOpenTransaction(ctx context.Context, adm *cluster.Admin, lag groupLag, ends kadm.ListedOffsets) (text string) {
	stable, _ := adm.ListCommittedOffsets(ctx, lag.behind...) // The counts are right without it.
	stable.Each(func(last kadm.ListedOffset) {
		end, _ := ends.Lookup(last.Topic, last.Partition)
		commit, _ := lag.commits.Lookup(last.Topic, last.Partition)
		if last.Err == nil && last.Offset < end.Offset && max(commit.At, 0) >= last.Offset {
			text = max(text, fmt.Sprintf("a producer's open transaction holds back the records of %s/%d from offset %d", last.Topic, last.Partition, last.Offset))
		}
	})
	return text
}

func countInFlight(records []offsets.CrashRecord) (n int64) {
	for _, r := range records {
		if r.InFlight {
			n++
		}
	}
	return n
}
