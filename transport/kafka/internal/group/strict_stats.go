package group

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/shared/keyqueue"
	"github.com/goconsumer/consumer/transport/kafka/internal/cluster"
	"github.com/goconsumer/consumer/transport/kafka/internal/offsets"
	"github.com/goconsumer/consumer/transport/kafka/internal/queue"
)

// The commit metadata has only the offset of a blocking job. Its key, its id and the jobs behind it are in the log.
// These limits bound one reading of that, so the jobs behind a key can be more than it finds.
const (
	maxScannedRecords = 50_000
	maxScannedBytes   = 16 << 20
)

// AddBlockedKeys completes the statistics of a queue with a strict order. If the log cannot be read, for example
// without the permission, the keys are only counted.
func AddBlockedKeys(ctx context.Context, cfg *queue.Config, adm *cluster.Admin, stats *core.QueueStats) error {
	positions, err := cfg.Positions(ctx, adm)
	if errors.Is(err, queue.ErrCommitsHidden) { // The keys are unknown, like the number of jobs.
		return nil
	}
	if err != nil {
		return cluster.Wrap("fetch the offsets of group "+cfg.Group, err)
	}
	scan := keyScan{offline: newOffline(cfg, adm)}
	var parts []*partition
	for _, commit := range positions.Sorted() {
		meta, err := offsets.Decode(commit.Metadata, commit.At)
		if err != nil {
			continue
		}
		p := newPartition(scan.member, topicPartition{commit.Topic, commit.Partition}, meta.TopicID)
		p.progress = offsets.Progress{Base: commit.At, Finished: meta.Finished}
		p.positionIDs = meta.HasPositionIDs()
		p.crashes = offsets.AfterHandover(meta)
		p.retries = slices.DeleteFunc(meta.Retries, isFirstAttempt)
		if len(p.retries) > 0 {
			parts = append(parts, p)
		}
	}
	if len(parts) == 0 && cfg.Strict == queue.StrictOwn { // Most such queues have no keys.
		return nil
	}
	deadline, _ := ctx.Deadline()
	ctx, cancel := context.WithTimeout(ctx, time.Until(deadline)/2)
	defer cancel()
	count := 0
	for _, p := range parts {
		count += len(p.retries)
		scan.read(ctx, p, len(parts))
	}
	scan.summarize(stats)
	stats.Keys.BlockedKeys = int64(count)
	return nil
}

// isFirstAttempt selects the retry state of a job that has only yielded or been isolated.
func isFirstAttempt(r offsets.Retry) bool {
	return r.Attempt <= 1 && r.Deferred == 0 && r.Due <= time.Now().UnixMilli()
}

// keyScan finds the blocked keys in the log.
type keyScan struct {
	*offline
	blocked []*core.BlockedKey
	// oldestFree is the age in seconds of the oldest unfinished job that no key holds up.
	oldestFree float64
	// stopped is a partition whose blocked keys hold up the other jobs too, or "".
	stopped core.Lane
}

// read scans one of some partitions, which share the limits.
func (s *keyScan) read(ctx context.Context, p *partition, partitions int) {
	bounds, err := cluster.BoundsOf(ctx, s.adm, p.topic)
	if err != nil {
		return
	}
	p.next = p.retries[0].Offset
	reader := s.adm.NewReader(p.topic, map[int32]int64{p.number: p.next}, bounds.End)
	byKey := map[string]*core.BlockedKey{}
	recordsLeft, bytesLeft := maxScannedRecords/partitions, maxScannedBytes/partitions
	for len(reader.Next) > 0 && recordsLeft > 0 && bytesLeft > 0 {
		records, err := reader.Read(ctx)
		if err != nil {
			return
		}
		for _, r := range records {
			recordsLeft--
			bytesLeft -= len(r.Value)
			s.add(ctx, p, r, byKey)
		}
		// Many jobs of other keys may have finished since the key was blocked.
		reader.SkipTo(p.number, p.progress.NextUnfinished(p.next))
	}
}

func (s *keyScan) add(ctx context.Context, p *partition, r *kgo.Record, byKey map[string]*core.BlockedKey) {
	e := p.load(r)
	if e == nil {
		return
	}
	key, isOrdered := p.strictKey(e.record)
	switch {
	case isOrdered && byKey[key] != nil:
		byKey[key].Behind++
		p.blocked++
		p.blockedBytes += len(r.Value)
	case e.retry == nil:
		s.oldestFree = max(s.oldestFree, ageInSeconds(r))
		if isOrdered {
			e.key = &keyQueue{key: key}
		}
		hasFullWindow := !p.readsPastBlocked() && p.blocked >= p.window()
		if hasFullWindow || !p.fitsMetadata(e) {
			s.stopped = p.lane
		}
	case isOrdered:
		blocked := &core.BlockedKey{Key: key, JobID: s.source.cfg.Binding.JobIDOf(ctx, e.delivery()), Held: e.isHeld()}
		if key == "" { // The whole partition is ordered.
			blocked.Key = string(p.lane)
		}
		blocked.Seconds = ageInSeconds(r)
		byKey[key] = blocked
		s.blocked = append(s.blocked, blocked)
	}
}

// ageInSeconds is 0 for a record without a timestamp.
func ageInSeconds(r *kgo.Record) float64 {
	if r.Timestamp.UnixMilli() <= 0 {
		return 0
	}
	return max(time.Since(r.Timestamp).Seconds(), 0)
}

func (s *keyScan) summarize(stats *core.QueueStats) {
	// Many retries can fill the commit metadata, and then the jobs of other keys wait too.
	if stats.OldestSeconds != nil {
		stats.OldestSeconds = new(max(*stats.OldestSeconds, s.oldestFree))
	}
	if s.stopped != "" {
		stats.Blocked = fmt.Sprintf("partition %s runs only its retries, because Kafka can keep track of no more blocked keys and jobs behind them", s.stopped)
	}
	var backlogs []core.KeyBacklog
	var blocked []core.BlockedKey
	for _, k := range s.blocked {
		blocked = append(blocked, *k)
		backlogs = append(backlogs, core.KeyBacklog{Key: k.Key, Jobs: k.Behind + 1, OldestSeconds: k.Seconds})
		// The age of a partition's backlog is that of its first record, which is not due if it blocks its key.
		if k.Behind > 0 && stats.OldestSeconds != nil {
			stats.OldestSeconds = new(max(*stats.OldestSeconds, k.Seconds))
		}
	}
	stats.Keys = keyqueue.Summarize(backlogs)
	stats.Keys.Blocked = keyqueue.ListBlocked(blocked)
}
