package group

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/notify"
	"github.com/goconsumer/consumer/internal/base/wait"
	"github.com/goconsumer/consumer/transport/kafka/internal/cluster"
	"github.com/goconsumer/consumer/transport/kafka/internal/health"
	"github.com/goconsumer/consumer/transport/kafka/internal/offsets"
)

// Offsets are committed at once when nothing is in flight or a dispatch waits for the commit.
// Otherwise these limits apply.
const (
	// commitInterval is the longest time that a settlement waits for its commit.
	commitInterval = 250 * time.Millisecond
	// commitBatch is the most settlements of one partition that wait for a commit.
	commitBatch = 512
	// idleCommitInterval applies to changes that no settlement waits for.
	idleCommitInterval = time.Second
)

// refreshInterval is the time between two commits of unchanged partitions. With protocol next, an offset's lifetime
// counts from its last commit, so an old one expires as soon as the group is empty. With either protocol, that happens
// to a topic that no member reads any more. The shortest lifetime that a broker allows is one minute.
//
// The copy in the state topic does not replace these commits. It lacks the last commits before a crash or a rebalance,
// until the next owner commits the partition.
const refreshInterval = 15 * time.Second

// onCommit registers a callback for the result of the partition's next commit.
func (p *partition) onCommit(done func(error)) {
	p.dirty = true
	if len(p.callbacks) == 0 {
		p.waitingSince = time.Now()
		notify.Wake(p.member.wakeCommit)
	}
	p.callbacks = append(p.callbacks, done)
	if len(p.callbacks) >= commitBatch || p.blockedOnCommit() || p.source.inFlight == 0 || p.source.stopped || p.revoking {
		p.member.commitNowLocked()
	}
}

// blockedOnCommit reports whether the engine has paused the lane, and at least half of the
// lane's jobs only wait for a commit.
func (p *partition) blockedOnCommit() bool {
	return p.lanePaused && len(p.callbacks) > 0 && len(p.callbacks) >= p.inFlight
}

// requestCommit schedules an immediate commit that includes p.
func (p *partition) requestCommit() {
	p.dirty = true
	p.member.commitNowLocked()
}

func (m *member) commitNowLocked() {
	if !m.commitNow {
		m.commitNow = true
		notify.Wake(m.wakeCommit)
	}
}

// commitLoop commits until the source closes.
func (m *member) commitLoop() {
	timer := time.NewTimer(idleCommitInterval)
	defer timer.Stop()
	for {
		m.source.health.Expire()
		delay := m.nextCommitIn(time.Now())
		if delay <= 0 {
			if err := m.commitDirty(); err != nil && !wait.Sleep(m.source.ctx, commitBackoff(err)) {
				return
			}
			continue
		}
		timer.Reset(delay)
		select {
		case <-timer.C:
		case <-m.wakeCommit:
		case <-m.source.ctx.Done():
			return
		}
	}
}

func commitBackoff(err error) time.Duration {
	if errors.Is(err, kerr.RebalanceInProgress) {
		return 20 * time.Millisecond
	}
	return 500 * time.Millisecond
}

// nextCommitIn returns the time until the next commit, or the next check if nothing has changed.
func (m *member) nextCommitIn(now time.Time) time.Duration {
	m.source.mu.Lock()
	defer m.source.mu.Unlock()
	delay, dirty := idleCommitInterval-now.Sub(m.lastCommit), false
	for p := range m.partitionsLocked {
		dirty = dirty || p.dirty
		if len(p.callbacks) > 0 {
			delay = min(delay, commitInterval-now.Sub(p.waitingSince))
		}
	}
	switch {
	case now.Sub(m.lastRefresh) >= refreshInterval:
		return 0
	case !dirty:
		m.commitNow = false
		return idleCommitInterval
	case m.commitNow:
		return 0
	}
	return delay
}

// snapshot is one partition's part of a commit.
type snapshot struct {
	part          *partition
	offset        kgo.EpochOffset
	metadata      string
	final         bool // the assignment ends with this commit
	dispatchLimit int64
	reserved      []*entry
	isRefresh     bool // nothing has changed since the last commit
	callbacks     []func(error)
	err           error // the result
}

type snapshots map[topicPartition]*snapshot

// snapshot captures the state to commit and takes over the waiting callbacks. A final snapshot
// lists nothing as in flight, so the next owner counts no crash.
func (p *partition) snapshot(final bool) *snapshot {
	p.crashes.Prune(&p.progress)
	p.retries.Prune(&p.progress)
	if final {
		p.uncountCrashes()
	}
	snap := &snapshot{part: p, offset: kgo.EpochOffset{Epoch: p.leaderEpoch, Offset: p.progress.Base}, reserved: p.reserved, callbacks: p.callbacks, final: final}
	meta := &offsets.Metadata{Owner: p.owner(), TopicID: p.topicID, Ranges: p.crashes.Ranges, Records: p.crashes.Records, Retries: p.retries, Finished: p.progress.Finished}
	switch {
	case final:
		meta.Records = offsets.AfterHandover(meta).Records
	case !p.dirty:
		// A higher limit would count a crash against the jobs of a paused process.
		snap.isRefresh = true
		meta.DispatchLimit = p.dispatchLimit
	case p.kind == jobTopic:
		p.resizeLookahead(time.Now())
		snap.dispatchLimit = p.nextDispatchLimit()
		meta.DispatchLimit = snap.dispatchLimit
	}
	meta.Limit = p.source.metadataLimit
	var complete bool
	snap.metadata, complete = meta.Encode(p.progress.Base)
	p.metadataFull = !complete
	p.dirty = false
	p.reserved = nil
	p.callbacks = nil
	return snap
}

// commitDirty commits the partitions that have changed, and all of them once in refreshInterval.
func (m *member) commitDirty() error {
	m.commitMu.Lock()
	defer m.commitMu.Unlock()
	snaps := snapshots{}
	m.source.mu.Lock()
	refreshes := time.Since(m.lastRefresh) >= refreshInterval
	if refreshes {
		m.lastRefresh = time.Now()
	}
	for p := range m.partitionsLocked {
		if p.dirty || refreshes {
			snaps[p.topicPartition] = p.snapshot(false)
		}
	}
	m.commitNow = false
	m.lastCommit = time.Now()
	m.source.mu.Unlock()
	return m.commit(m.source.ctx, snaps)
}

// commitFinal unassigns partitions and commits them. The caller holds commitMu, because a
// commit that arrived after this one would overwrite the next owner's.
func (m *member) commitFinal(ctx context.Context, parts []*partition) error {
	snaps := snapshots{}
	m.source.mu.Lock()
	for _, p := range parts {
		if !p.stale {
			snaps[p.topicPartition] = p.snapshot(true)
			p.unassign()
		}
	}
	m.source.mu.Unlock()
	return m.commit(ctx, snaps)
}

// commit sends the snapshots and applies the results. It returns one of the errors.
func (m *member) commit(ctx context.Context, snaps snapshots) (err error) {
	if len(snaps) == 0 {
		return nil
	}
	s := m.source
	requestErr := s.sendWithinLimits(snaps, func(snaps snapshots) error { return m.sendCommit(ctx, snaps) })
	for _, snap := range snaps {
		if snap.part.isDeleted(snap.err) {
			snap.err = nil
		}
		snap.err = cmp.Or(requestErr, snap.err)
		if cluster.IsAny(snap.err, kerr.TopicAuthorizationFailed, kerr.GroupAuthorizationFailed) {
			snap.err = fmt.Errorf("a commit needs the READ permission on group %s and topic %s: %w", s.cfg.ConsumerGroup(), snap.part.topic, snap.err)
		}
		if snap.isRefresh && snap.err != nil { // Nothing waits for it, and its topic may be gone.
			continue
		}
		err = cmp.Or(snap.err, err)
		m.applyCommit(snap)
	}
	if errors.Is(err, kerr.OffsetMetadataTooLarge) { // It cannot be shortened any more.
		s.fail(cluster.Wrap("commit offsets of group "+s.cfg.ConsumerGroup(), err))
	}
	if err != nil && !isRebalanceError(err) && s.ctx.Err() == nil {
		s.health.ReportFor(health.Commit, fmt.Errorf("commit offsets of group %s: %w", s.cfg.ConsumerGroup(), err), 2*CommitTimeout)
	} else {
		s.health.Report(health.Commit, nil)
	}
	notify.Wake(s.wakeReceive)
	return err
}

// applyCommit updates a partition with the result of its commit and runs the callbacks. During
// a rebalance, they wait up to CommitTimeout for a later commit instead of failing.
func (m *member) applyCommit(snap *snapshot) {
	p, err := snap.part, snap.err
	m.source.mu.Lock()
	p.commitFailed = err != nil && !isRebalanceError(err)
	switch {
	case p.stale && err != nil:
		err = core.ErrStale
	case err != nil:
		p.dirty = true
		p.reserved = append(p.reserved, snap.reserved...)
		awaitsRebalance := isRebalanceError(err) && time.Since(p.waitingSince) < CommitTimeout
		if awaitsRebalance {
			p.callbacks = append(snap.callbacks, p.callbacks...)
			snap.callbacks = nil
		}
	default:
		m.touchSessionLocked()
		m.source.notePositionLocked(snap)
		// A partition that became stale meanwhile may be truncated, with new records at these offsets.
		if p.kind != jobTopic && (snap.final || !p.stale) && !snap.isRefresh {
			m.trimOffsets[p] = snap.offset.Offset
		}
		p.dispatchLimit = max(p.dispatchLimit, snap.dispatchLimit)
		for _, e := range snap.reserved {
			e.dispatchable = true
		}
	}
	m.source.mu.Unlock()
	for _, done := range snap.callbacks {
		done(err)
	}
}

// isDeleted reports whether a commit failed because the owner of a job topic has deleted it. Nothing
// is left to commit then, and an error would slow down the commits of the other topics.
func (p *partition) isDeleted(err error) bool {
	return p.kind == jobTopic && p.source.cfg.OnlyReads(p.topic) && cluster.IsAny(err, kerr.UnknownTopicOrPartition, kerr.UnknownTopicID)
}

// isRebalanceError reports whether a commit failed because of a rebalance, after which its
// partitions are either still assigned or lost.
func isRebalanceError(err error) bool {
	return cluster.IsAny(err, kerr.RebalanceInProgress, kerr.IllegalGeneration, kerr.UnknownMemberID, kerr.StaleMemberEpoch, kerr.FencedMemberEpoch)
}
