package kafka

import (
	"context"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/transport/kafka/internal/cluster"
	"github.com/goconsumer/consumer/transport/kafka/internal/offsets"
)

// The client calls onAssigned, takeOver, onRevoked and onLost one at a time, beside the
// poll loop.

// onAssigned hears that the group has taken the member in, with or without partitions.
// With protocol next partitions come some heartbeats later than membership: without any
// the member waits for them a while before it says that it is ready.
func (m *member) onAssigned(_ context.Context, _ *kgo.Client, assigned map[string][]int32) {
	m.source.mu.Lock()
	m.answeredLocked()
	m.source.mu.Unlock()
	o := m.source.topology.options
	if o.Protocol == ProtocolNext && len(assigned) == 0 && !m.isIn() {
		time.AfterFunc(min(o.SessionTimeout, nextGrace), m.enter)
		return
	}
	m.enter()
}

// nextGrace is longer than brokers let pass between heartbeats.
const nextGrace = 6 * time.Second

func (m *member) enter() {
	if m.source.quit.Err() != nil {
		return
	}
	m.up.Do(m.letIn)
	m.source.health.join(m.part, true)
}

// announce notes that the member asks the group for its place. The group answers when all that
// it has already have joined again, and by themselves they would hear of that at their next
// heartbeat: each start would take that long. So the source's other member is told when this one
// is new, here or, when it is on its way in itself, by letIn.
func (m *member) announce() {
	s := m.source
	var others []*member
	s.mu.Lock()
	m.asks = true
	for _, other := range s.mates {
		if !m.isIn() && other.isIn() && !other.asks {
			others = append(others, other)
		}
	}
	s.mu.Unlock()
	for _, other := range others {
		other.joinAgain()
	}
}

// heard notes that the group has answered.
func (m *member) heard() {
	m.source.mu.Lock()
	m.asks = false
	m.source.mu.Unlock()
}

// letIn notes that the group has taken the member in for the first time.
func (m *member) letIn() {
	s := m.source
	s.mu.Lock()
	close(m.joined)
	waited := slices.ContainsFunc(s.mates, func(other *member) bool { return other.asks && !other.isIn() })
	s.mu.Unlock()
	if waited {
		m.joinAgain()
	}
}

// joinAgain makes way for a member that waits for this one. Static members come back without
// a rebalance, and none must cause one then.
func (m *member) joinAgain() {
	if m.instance == "" {
		<-m.made
		m.client.ForceRebalance()
	}
}

func (m *member) isIn() bool {
	select {
	case <-m.joined:
		return true
	default:
		return false
	}
}

// takeOver begins the ownership of partitions: where they start and what is finished
// from there on, as the owner before has left it, checked against the log.
func (m *member) takeOver(ctx context.Context, assigned map[string]map[int32]kgo.Offset) (map[string]map[int32]kgo.Offset, error) {
	if len(assigned) == 0 {
		return assigned, nil
	}
	<-m.made
	m.barrier()
	ctx, cancel := cluster.WithTimeout(ctx)
	defer cancel()
	m.source.mu.Lock()
	fetched := m.fetched
	m.source.mu.Unlock()
	logs, err := m.lookAtLogs(ctx, assigned, fetched)
	for err != nil { // a leader may be on its way to another broker
		if !cluster.Sleep(ctx, cluster.MetadataMinAge) {
			return nil, err
		}
		logs, err = m.lookAtLogs(ctx, assigned, fetched)
	}
	for topic, parts := range assigned {
		for number := range parts {
			commit, has := fetched[topic][number]
			p := newPartition(m, topic, number)
			log := logs.of(topic, number)
			p.topicID = log.id
			switch {
			case has:
				m.resume(p, commit, log)
			case p.kind == kindJobs && m.source.begins == StartLatest:
				p.progress.Base, p.changed = log.end, true
			default:
				p.progress.Base, p.changed = log.start, true
			}
			p.next, p.high, p.from, p.mark = p.progress.Base, p.progress.Base, p.progress.Base, p.progress.Base
			parts[number] = kgo.NewOffset().At(p.next)
			m.own(p)
		}
	}
	m.nudge()
	wake(m.hungry)
	return assigned, nil
}

// own puts a new ownership in the place of an older one of the same partition.
func (m *member) own(p *partition) {
	m.source.mu.Lock()
	defer m.source.mu.Unlock()
	m.ownLocked(p)
}

func (m *member) ownLocked(p *partition) {
	s := m.source
	if old := m.parts[p.topic][p.number]; old != nil {
		s.dropLocked(old, core.ErrStale)
	}
	if m.parts[p.topic] == nil {
		m.parts[p.topic] = map[int32]*partition{}
	}
	m.parts[p.topic][p.number] = p
	if p.kind != kindTier {
		s.order = append(s.order, p)
	}
}

// resume reads a commit. What does not fit the log is never skipped in silence.
func (m *member) resume(p *partition, c committed, log logState) {
	p.progress.Base, p.epoch = c.offset, c.epoch
	loud := func(format string, args ...any) {
		m.source.binding.Logger.Error("kafka.offset", "topic", p.topic, "partition", p.number,
			"committed", c.offset, "log_start", log.start, "log_end", log.end, "error", fmt.Sprintf(format, args...))
	}
	meta, err := offsets.Decode(c.metadata, c.offset)
	if err != nil {
		if offsets.IsMetadata(c.metadata) {
			loud("the metadata of the commit cannot be read (a newer version's?): what is finished above it is run again, and retries that are held start over")
		}
		meta = &offsets.Metadata{}
	}
	if err == nil && meta.TopicID != log.id && meta.TopicID != [16]byte{} && log.id != [16]byte{} {
		loud("the topic was deleted and made again: all that is in it is run, from offset %d", log.start)
		p.progress.Base, p.epoch, p.changed = log.start, -1, true
		return
	}
	p.progress.Runs = meta.Finished
	truncated := min(log.epochEnd, log.end)
	p.holds = meta.Holds.Below(truncated)
	switch known := max(p.progress.Top(), meta.Holds.End()); {
	case truncated < known:
		loud("the log was cut at offset %d, below what the group had finished or held (%d): what is there from %d on is run", truncated, known, truncated)
		p.progress.Truncate(truncated)
		p.changed = true
	case p.progress.Base < log.start:
		loud("the broker has deleted %d records that had not been finished (retention): set the topic's retention longer than the group's backlog", log.start-p.progress.Base)
		p.finish(p.progress.Base, log.start)
	}
	if meta.Owner == m.source.owner {
		p.found = offsets.AfterHandover(meta)
	} else {
		p.found = offsets.AfterCrash(meta, c.offset, log.end)
	}
}

// onRevoked gives partitions up in good order: what runs may finish within half of the
// rebalance timeout, the rest is left unfinished and uncharged.
func (m *member) onRevoked(ctx context.Context, _ *kgo.Client, lost map[string][]int32) {
	s := m.source
	m.barrier()
	var gone []*partition
	var lanes []core.Lane
	s.mu.Lock()
	for topic, numbers := range lost {
		for _, number := range numbers {
			if p := m.parts[topic][number]; p != nil {
				p.revoking = true
				gone = append(gone, p)
				lanes = append(lanes, p.lane)
				s.withholdLocked(p)
			}
		}
	}
	s.mu.Unlock()
	if len(gone) == 0 {
		return
	}
	m.client.ResumeFetchPartitions(lost)
	budget := s.topology.options.RebalanceTimeout / 2
	drained := s.notices.Revoking(lanes, time.Now().Add(budget))
	m.nudge()
	draining, cancel := context.WithTimeout(s.quit, budget)
	defer cancel()
	wait(draining, drained)
	awaitMoves(draining, gone)
	_ = m.giveUp(ctx, gone) // who comes next runs what is not committed
}

// onLost hears that partitions are no longer ours, without a chance to commit.
func (m *member) onLost(_ context.Context, _ *kgo.Client, lost map[string][]int32) {
	s := m.source
	m.barrier()
	s.mu.Lock()
	for topic, numbers := range lost {
		for _, number := range numbers {
			if p := m.parts[topic][number]; p != nil {
				s.dropLocked(p, core.ErrStale)
			}
		}
	}
	s.mu.Unlock()
	if len(lost) > 0 {
		m.client.ResumeFetchPartitions(lost)
	}
	s.health.join(m.part, false)
}

// withholdLocked takes back what is not handed out. s.mu is held.
func (s *source) withholdLocked(p *partition) {
	p.ready, p.unread, p.hops = nil, nil, nil
	s.window.Drop(func(e *entry) bool { return e.part == p })
	if s.alone != nil && s.alone.part == p && !s.alone.out {
		s.alone = nil
	}
}

// dropLocked ends an ownership: results are stale from now on, and handlers are
// cancelled. Answers that wait get err. s.mu is held.
func (s *source) dropLocked(p *partition, err error) {
	if p.gone {
		return
	}
	p.gone = true
	s.withholdLocked(p)
	if s.alone != nil && s.alone.part == p {
		s.alone = nil
	}
	s.inFlight -= p.inFlight
	s.foundOut -= p.foundOut
	m := p.member
	delete(m.parts[p.topic], p.number)
	for i, q := range s.order {
		if q == p {
			s.order = append(s.order[:i:i], s.order[i+1:]...)
			break
		}
	}
	answers := p.answers
	p.answers = nil
	close(p.lost)
	answer(answers, err) // the engine only notes it
	wake(s.wake)
	wake(m.hungry) // it may have had enough on hand with these
}

func answer(answers []func(error), err error) {
	for _, f := range answers {
		f(err)
	}
}

// logState is what the broker says of a partition's log.
type logState struct {
	id         [16]byte // of the topic
	start, end int64
	epochEnd   int64 // where the committed leader epoch ends
}

type logStates map[string]map[int32]logState

func (l logStates) of(topic string, number int32) logState {
	if state, known := l[topic][number]; known {
		return state
	}
	return logState{end: math.MaxInt64, epochEnd: math.MaxInt64}
}

// lookAtLogs asks for the logs of partitions. All of them must answer: without that a
// commit cannot be told from one of another log.
func (m *member) lookAtLogs(ctx context.Context, assigned map[string]map[int32]kgo.Offset, fetched map[string]map[int32]committed) (logStates, error) {
	adm := kadm.NewClient(m.client)
	var names []string
	var epochs kadm.OffsetForLeaderEpochRequest
	for topic, parts := range assigned {
		names = append(names, topic)
		for number := range parts {
			if c, has := fetched[topic][number]; has && c.epoch >= 0 {
				epochs.Add(topic, number, c.epoch)
			}
		}
	}
	described, err := adm.Metadata(ctx, names...)
	if err != nil {
		return nil, fmt.Errorf("look at topics: %w", err)
	}
	starts, err := adm.ListStartOffsets(ctx, names...)
	if err != nil {
		return nil, fmt.Errorf("look at the beginning of topics: %w", err)
	}
	ends, err := adm.ListEndOffsets(ctx, names...)
	if err != nil {
		return nil, fmt.Errorf("look at the end of topics: %w", err)
	}
	epochEnds := kadm.OffsetsForLeaderEpochs{}
	if len(epochs) > 0 {
		if epochEnds, err = adm.OffsetForLeaderEpoch(ctx, epochs); err != nil {
			return nil, fmt.Errorf("look at the leader epochs of topics: %w", err)
		}
	}
	logs := logStates{}
	for topic, parts := range assigned {
		logs[topic] = map[int32]logState{}
		for number := range parts {
			start, known := starts.Lookup(topic, number)
			end, ended := ends.Lookup(topic, number)
			if !known || !ended || start.Err != nil || end.Err != nil {
				return nil, fmt.Errorf("the leader of topic %s, partition %d does not answer", topic, number)
			}
			log := logState{id: described.Topics[topic].ID, start: start.Offset, end: end.Offset, epochEnd: math.MaxInt64}
			if e, asked := epochEnds[topic][number]; asked && e.Err == nil && e.EndOffset >= 0 {
				log.epochEnd = e.EndOffset
			}
			logs[topic][number] = log
		}
	}
	return logs, nil
}
