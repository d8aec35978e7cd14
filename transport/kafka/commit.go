package kafka

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/fault"
	"github.com/goconsumer/consumer/transport/kafka/internal/cluster"
	"github.com/goconsumer/consumer/transport/kafka/internal/offsets"
)

// How often is committed: at once when nothing is in flight any more or a hand-out
// waits for it, else when enough or the oldest has waited for long enough.
const (
	commitInterval = 250 * time.Millisecond
	commitBatch    = 512 // answers of one partition
	quietInterval  = time.Second
	commitTimeout  = 2500 * time.Millisecond
)

// answerLocked notes who hears of the next commit. s.mu is held.
func (p *partition) answerLocked(done func(error)) {
	m := p.member
	p.changed = true
	if len(p.answers) == 0 {
		p.waiting = time.Now()
		m.nudge()
	}
	p.answers = append(p.answers, done)
	if len(p.answers) >= commitBatch || p.isChoked() || m.source.inFlight == 0 || m.source.stopped || p.revoking {
		m.hurryLocked()
	}
}

// isChoked says whether the engine takes nothing more of a partition, and most of what it has
// only waits for the next commit. s.mu is held.
func (p *partition) isChoked() bool {
	return p.halted && len(p.answers) > 0 && len(p.answers) >= p.inFlight
}

// commitSoonLocked asks for a commit without delay. s.mu is held.
func (m *member) commitSoonLocked(p *partition) {
	p.changed = true
	m.hurryLocked()
}

func (m *member) hurryLocked() {
	if !m.urgent {
		m.urgent = true
		m.nudge()
	}
}

// commitLoop commits until the source closes.
func (m *member) commitLoop() {
	timer := time.NewTimer(quietInterval)
	defer timer.Stop()
	for {
		m.forgetFault(time.Now())
		delay, some := m.commitDelay(time.Now())
		if some && delay <= 0 {
			if err := m.commitChanged(); err != nil && !cluster.Sleep(m.source.quit, commitPause(err)) {
				return
			}
			continue
		}
		if !some {
			delay = quietInterval
		}
		timer.Reset(delay)
		select {
		case <-timer.C:
		case <-m.nudged:
		case <-m.source.quit.Done():
			return
		}
	}
}

// commitPause is how long to wait after a commit that failed.
func commitPause(err error) time.Duration {
	if errors.Is(err, kerr.RebalanceInProgress) {
		return 20 * time.Millisecond
	}
	return 500 * time.Millisecond
}

// commitDelay says how long the next commit may wait; some is false when there is
// nothing to commit.
func (m *member) commitDelay(now time.Time) (delay time.Duration, some bool) {
	s := m.source
	s.mu.Lock()
	defer s.mu.Unlock()
	delay = quietInterval - now.Sub(m.committed)
	m.each(func(p *partition) {
		some = some || p.changed
		if len(p.answers) > 0 {
			delay = min(delay, commitInterval-now.Sub(p.waiting))
		}
	})
	if m.urgent {
		delay = 0
	}
	if !some {
		m.urgent = false
	}
	return delay, some
}

// snapshot is what a commit says of one partition.
type snapshot struct {
	part    *partition
	offset  kgo.EpochOffset
	text    string
	last    bool // the partition is given up with it
	mark    int64
	asked   []*entry
	answers []func(error)
}

// snapshots takes what is to be committed of the partitions. clean says that nothing of
// them is in flight.
func (m *member) snapshots(parts []*partition, clean bool) map[string]map[int32]*snapshot {
	all := map[string]map[int32]*snapshot{}
	for _, p := range parts {
		if all[p.topic] == nil {
			all[p.topic] = map[int32]*snapshot{}
		}
		all[p.topic][p.number] = p.snapshotLocked(clean)
	}
	return all
}

func (p *partition) snapshotLocked(clean bool) *snapshot {
	s := p.member.source
	p.found.Prune(&p.progress)
	p.holds.Prune(&p.progress)
	if clean {
		p.unchargeLocked()
	}
	snap := &snapshot{part: p, offset: kgo.EpochOffset{Epoch: p.epoch, Offset: p.progress.Base}, asked: p.asked, answers: p.answers, last: clean}
	meta := &offsets.Metadata{Owner: s.owner, TopicID: p.topicID, Ranges: p.found.Ranges, Records: p.found.Records, Holds: p.holds, Finished: p.progress.Runs}
	if clean {
		meta.Records = offsets.AfterHandover(meta).Records
	} else if !p.notes() && p.kind == kindJobs {
		p.sizeBlock(time.Now())
		snap.mark = p.markAheadLocked()
		meta.Mark = snap.mark
	}
	var whole bool
	snap.text, whole = meta.Encode(p.progress.Base)
	p.cut = !whole
	p.changed, p.asked, p.answers = false, nil, nil
	return snap
}

// commitChanged commits all partitions whose last commit is not up to date.
func (m *member) commitChanged() error {
	s := m.source
	m.commits.Lock()
	defer m.commits.Unlock()
	s.mu.Lock()
	var parts []*partition
	m.each(func(p *partition) {
		if p.changed {
			parts = append(parts, p)
		}
	})
	all := m.snapshots(parts, false)
	m.urgent, m.committed = false, time.Now()
	s.mu.Unlock()
	if len(parts) == 0 {
		return nil
	}
	return m.book(all, m.commit(s.quit, all))
}

// commit sends a commit and returns the broker's word on each partition, nil for all
// when it was taken.
func (m *member) commit(ctx context.Context, all map[string]map[int32]*snapshot) map[*partition]error {
	ctx, cancel := context.WithTimeout(ctx, commitTimeout)
	defer cancel()
	failed := map[*partition]error{}
	fail := func(err error) map[*partition]error {
		for _, parts := range all {
			for snap := range maps.Values(parts) {
				failed[snap.part] = err
			}
		}
		return failed
	}
	if err := fault.At(fault.KafkaCommitAsked); err != nil {
		return fail(err)
	}
	heard := func(_ *kgo.Client, req *kmsg.OffsetCommitRequest, resp *kmsg.OffsetCommitResponse, err error) {
		if err == nil {
			err = fault.At(fault.KafkaCommitted)
		}
		if err != nil {
			fail(err)
			return
		}
		names := map[[16]byte]string{}
		for _, topic := range req.Topics {
			names[topic.TopicID] = topic.Topic
		}
		for _, topic := range resp.Topics {
			if topic.Topic == "" {
				topic.Topic = names[topic.TopicID]
			}
			for _, p := range topic.Partitions {
				if snap := all[topic.Topic][p.Partition]; snap != nil && p.ErrorCode != 0 {
					failed[snap.part] = kerr.ErrorForCode(p.ErrorCode)
				}
			}
		}
	}
	if m.source.topology.options.Protocol == ProtocolNext {
		m.commitNext(ctx, all, heard)
	} else {
		m.commitClassic(ctx, all, heard)
	}
	return failed
}

// commitClassic asks the group itself. The client would hold a commit back while a rebalance
// waits for others, which takes the session of one that has vanished; the group takes it until
// then.
func (m *member) commitClassic(ctx context.Context, all map[string]map[int32]*snapshot, heard func(*kgo.Client, *kmsg.OffsetCommitRequest, *kmsg.OffsetCommitResponse, error)) {
	req := kmsg.NewPtrOffsetCommitRequest()
	req.Group = m.source.topology.ownerGroup()
	req.MemberID, req.Generation = m.client.GroupMetadata()
	if m.instance != "" {
		req.InstanceID = &m.instance
	}
	if req.MemberID == "" || m.anyLost(all) { // the generation may be one of the next membership already
		heard(m.client, req, nil, kerr.RebalanceInProgress)
		return
	}
	for name, parts := range all {
		topic := kmsg.NewOffsetCommitRequestTopic()
		topic.Topic = name
		for number, snap := range parts {
			p := kmsg.NewOffsetCommitRequestTopicPartition()
			p.Partition, p.Offset, p.LeaderEpoch, p.Metadata = number, snap.offset.Offset, snap.offset.Epoch, &snap.text
			topic.Partitions = append(topic.Partitions, p)
			topic.TopicID = snap.part.topicID
		}
		req.Topics = append(req.Topics, topic)
	}
	resp, err := req.RequestWith(ctx, m.client)
	heard(m.client, req, resp, err)
}

// commitNext leaves it to the client, which knows what to do while the group changes a
// member's epoch.
func (m *member) commitNext(ctx context.Context, all map[string]map[int32]*snapshot, heard func(*kgo.Client, *kmsg.OffsetCommitRequest, *kmsg.OffsetCommitResponse, error)) {
	commits := map[string]map[int32]kgo.EpochOffset{}
	for topic, parts := range all {
		commits[topic] = map[int32]kgo.EpochOffset{}
		for number, snap := range parts {
			commits[topic][number] = snap.offset
		}
	}
	ctx = kgo.PreCommitFnContext(ctx, func(req *kmsg.OffsetCommitRequest) error {
		if m.anyLost(all) { // the request may be one of the next membership already
			return kerr.RebalanceInProgress
		}
		for t := range req.Topics {
			topic := &req.Topics[t]
			for i := range topic.Partitions {
				topic.Partitions[i].Metadata = &all[topic.Topic][topic.Partitions[i].Partition].text
			}
		}
		return nil
	})
	m.client.CommitOffsetsSync(ctx, commits, heard)
}

// anyLost says whether a partition was lost since its snapshot. One that was given up is
// not: that was the snapshot's end.
func (m *member) anyLost(all map[string]map[int32]*snapshot) bool {
	m.source.mu.Lock()
	defer m.source.mu.Unlock()
	for _, parts := range all {
		for _, snap := range parts {
			if snap.part.gone && !snap.last {
				return true
			}
		}
	}
	return false
}

// book notes what became of a commit and answers those who waited for it. Those of one
// that the group was too busy for wait for the next one.
func (m *member) book(all map[string]map[int32]*snapshot, failed map[*partition]error) error {
	s := m.source
	var first error
	for _, parts := range all {
		for _, snap := range parts {
			p, err := snap.part, failed[snap.part]
			if err != nil {
				first = err
			}
			s.mu.Lock()
			p.unheard = err != nil && !inGroup(err)
			switch {
			case p.gone && err != nil:
				err = core.ErrStale
			case err != nil:
				p.changed = true
				p.asked = append(p.asked, snap.asked...)
				if inGroup(err) && time.Since(p.waiting) < commitTimeout {
					p.answers = append(snap.answers, p.answers...)
					snap.answers = nil
				}
			default:
				m.answeredLocked()
				if p.kind != kindJobs && (snap.last || !p.gone) { // else its log was cut meanwhile, and has others there
					m.spent[p] = snap.offset.Offset
				}
				p.mark = max(p.mark, snap.mark)
				for _, e := range snap.asked {
					e.allowed = true
				}
			}
			s.mu.Unlock()
			answer(snap.answers, err)
		}
	}
	if first != nil && !inGroup(first) && s.quit.Err() == nil {
		s.health.report(partCommit, fmt.Errorf("commit offsets of group %s: %w", s.topology.ownerGroup(), first))
	} else {
		s.health.report(partCommit, nil)
	}
	wake(s.wake)
	return first
}

// inGroup says whether a commit failed because the group is being shared out anew: the
// partitions are ours again soon, or lost.
func inGroup(err error) bool {
	for _, of := range []error{kerr.RebalanceInProgress, kerr.IllegalGeneration, kerr.UnknownMemberID, kerr.StaleMemberEpoch, kerr.FencedMemberEpoch} {
		if errors.Is(err, of) {
			return true
		}
	}
	return false
}

// giveUp ends the ownership of partitions and commits what is finished of them. No other
// commit may come after that.
func (m *member) giveUp(ctx context.Context, parts []*partition) error {
	m.commits.Lock()
	defer m.commits.Unlock()
	return m.commitLast(ctx, parts)
}

// commitLast is giveUp's. m.commits is held.
func (m *member) commitLast(ctx context.Context, parts []*partition) error {
	s := m.source
	s.mu.Lock()
	parts = owned(parts)
	all := m.snapshots(parts, true)
	for _, p := range parts {
		s.dropLocked(p, core.ErrStale)
	}
	s.mu.Unlock()
	if len(parts) == 0 {
		return nil
	}
	return m.book(all, m.commit(ctx, all))
}

func owned(parts []*partition) []*partition {
	var still []*partition
	for _, p := range parts {
		if !p.gone {
			still = append(still, p)
		}
	}
	return still
}

// settleAll waits for what is being moved and gives all partitions up.
func (m *member) settleAll(ctx context.Context) error {
	s := m.source
	if err := m.client.Flush(ctx); err != nil {
		s.binding.Logger.Warn("kafka.flush", "error", err)
	}
	var parts []*partition
	s.mu.Lock()
	m.each(func(p *partition) {
		p.revoking = true
		s.withholdLocked(p)
		parts = append(parts, p)
	})
	s.mu.Unlock()
	awaitMoves(ctx, parts)
	return m.giveUp(ctx, parts)
}
