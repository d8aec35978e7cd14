package group

import (
	"cmp"
	"math"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/transport/kafka/internal/message"
	"github.com/goconsumer/consumer/transport/kafka/internal/offsets"
	"github.com/goconsumer/consumer/transport/kafka/internal/queue"
	"github.com/goconsumer/consumer/transport/kafka/internal/saved"
)

// partition is the state of one assignment of a partition; a reassignment gets a new value. The
// first block of fields is immutable, and source.mu guards the rest.
type partition struct {
	topicPartition
	source    *Source
	member    *member
	topicID   [16]byte
	kind      topicKind
	tierDelay time.Duration
	strict    bool // a job partition whose ordered records are retried in place
	lane      core.Lane
	lost      chan struct{} // closed when stale is set

	revoking    bool // nothing more is dispatched or forwarded
	stale       bool // the assignment has ended
	resetting   bool // an offset reset is in progress; fetched records are ignored
	fetchPaused bool // the window is full
	lanePaused  bool // the engine accepts no more jobs of this lane

	next int64 // offset after the last loaded record
	// leaderEpoch is the leader epoch of the last fetched record.
	leaderEpoch int32
	// fetched has the records that loadFetched has not made into entries yet.
	fetched []*kgo.Record
	// ready has the entries that wait for dispatch, in that order. It is empty only if fetched is empty too.
	ready           []*entry
	unfinished      int // entries in any state before finished
	inFlight        int
	keysInFlight    int // entries in flight that are in strict order
	crashedInFlight int // entries in flight that have a crash count

	// positionIDs is set if release 0.4.0 has begun to read this log. Its keys and records then stay valid.
	positionIDs bool
	marker      message.LogMarker
	handover    handover

	// See commit.go.
	progress     offsets.Progress
	crashes      offsets.Crashes
	retries      offsets.Retries
	dirty        bool // changed since the last commit
	commitFailed bool // the last commit failed, and not because of a rebalance; or a connection has failed since
	metadataFull bool // the last commit could not describe all offsets
	callbacks    []func(error)
	// waitingSince is when the first of the callbacks was added.
	waitingSince time.Time

	position saved.Position // the last one that was passed to save.go

	// See reserve.go.
	dispatched int64 // offset after the highest dispatched record
	// dispatchLimit is the highest limit that was committed. Only lower offsets may be dispatched.
	dispatchLimit      int64
	lookahead          int64 // distance from dispatched to the next limit
	resizedAt          time.Time
	dispatchedAtResize int64
	starved            bool     // a dispatch has waited for the limit since the last resize
	reserved           []*entry // the next commit lists them as in flight

	// See strict.go and isolate.go.
	keys         map[string]*keyQueue // nil unless some of its records are in strict order
	blocked      int                  // entries that wait in key queues
	blockedBytes int
	checkpoints  saved.Checkpoints // see strict_checkpoint.go
	// counted has the entries in flight whose state in retries counts one crash in advance.
	counted []*entry

	postponed *postponement // nil unless its revocation is postponed

	// See delay.go.
	toForward []*entry
	// forwarding counts the unconfirmed forwards. None starts once revoking is set.
	forwarding          sync.WaitGroup
	uncommittedForwards int
	lastDueRank         int64
}

type topicPartition struct {
	topic  string
	number int32
}

type topicKind uint8

const (
	jobTopic  topicKind = iota // records run at once
	dueTopic                   // records run at their due time
	tierTopic                  // records are forwarded after the tier's delay
)

func newPartition(m *member, tp topicPartition, topicID [16]byte) *partition {
	s := m.source
	p := &partition{
		topicPartition: tp, source: s, member: m, topicID: topicID, leaderEpoch: -1, lost: make(chan struct{}),
		lane: core.Lane(tp.topic + "/" + strconv.Itoa(int(tp.number))), lookahead: s.minLookahead(),
		marker: message.LogMarker{TopicID: topicID}, checkpoints: saved.Checkpoints{},
	}
	switch delay, isTier := s.cfg.TierDelay(tp.topic); {
	case isTier:
		p.kind = tierTopic
		p.tierDelay = delay
	case tp.topic == s.cfg.Due():
		p.kind = dueTopic
	case s.cfg.Strict == queue.StrictAll, s.cfg.Strict == queue.StrictOwn && (!s.cfg.IsForeign(tp.topic) || s.cfg.Subscribes(tp.topic)):
		p.strict = true
	}
	// A process that only reads its job topics gets its published jobs through the due topic.
	if p.strict || (s.cfg.Strict != queue.StrictNone && tp.topic == s.cfg.Inbox()) {
		p.keys = map[string]*keyQueue{}
	}
	return p
}

// active reports whether the partition may still dispatch and forward records.
func (p *partition) active() bool { return !p.stale && !p.revoking }

// loadBatch returns the number of ready entries to create at a time. A poll can return 100,000
// records, and an entry for each would add much to their memory. All records are loaded where
// their due time or key decides when they run.
func (p *partition) loadBatch() int {
	if p.kind == jobTopic && len(p.keys) == 0 && len(p.retries) == 0 {
		return 64
	}
	return math.MaxInt
}

// loadFetched turns fetched records into entries until n are ready.
func (p *partition) loadFetched(n int) {
	for len(p.ready) < n && len(p.fetched) > 0 {
		e := p.load(p.fetched[0])
		p.fetched[0] = nil
		p.fetched = p.fetched[1:]
		if e == nil {
			continue
		}
		if p.kind == jobTopic || p.isStrictFor(e.record) {
			p.enqueue(e)
		} else {
			p.delay(e)
		}
	}
}

// load advances past r and returns its entry, or nil if it need not run.
func (p *partition) load(r *kgo.Record) *entry {
	if r.Offset < p.next {
		return nil
	}
	if r.Offset > p.next { // compaction and aborted transactions leave gaps
		p.finish(p.next, r.Offset)
	}
	p.next = r.Offset + 1
	if r.Attrs.IsControl() {
		p.finish(r.Offset, p.next)
		return nil
	}
	if p.progress.IsFinished(r.Offset) {
		// A previous owner of the partition has finished it.
		return nil
	}
	p.unfinished++
	e := &entry{part: p, record: r, mayHaveRun: p.handover.mayHaveRun(r.Offset)}
	if p.kind == jobTopic {
		p.admit(e)
	}
	e.retry = p.retries.Of(r.Offset)
	e.crashes = p.crashes.RecordCount(r.Offset)
	if p.kind != jobTopic { // it may wait for a long time
		e.detach()
	}
	switch {
	case p.kind == dueTopic:
		e.crashes += message.Redeliveries(r)
		_, isCopy := message.Header(r, message.HeaderIsolated)
		e.isolated = isCopy && e.retry == nil // a retry state replaces the count in the body
		_, e.foreign = message.Header(r, message.HeaderUndecoded)
	case e.retry == nil: // a retry has completed an attempt since the range was counted
		e.crashes = max(e.crashes, p.crashes.RangeCount(r.Offset))
	}
	return e
}

// admit prepares the entry of a job topic's record.
func (p *partition) admit(e *entry) {
	message.Admit(e.record, p.source.cfg.Binding.Content)
	e.foreign = p.source.cfg.IsForeign(p.topic)
	if !p.positionIDs {
		p.marker.Mark(e.record)
	}
}

// owner returns the id with which this assignment commits.
func (p *partition) owner() [8]byte {
	if p.positionIDs {
		return p.source.id
	}
	return offsets.WithLogIDs(p.source.id)
}

// finish marks the offsets [from, to) as finished.
func (p *partition) finish(from, to int64) {
	p.progress.Finish(from, to)
	p.dirty = true
}

// insertReady inserts e by offset in a job topic, and in the order of becoming due in the due topic.
func (p *partition) insertReady(e *entry) {
	if p.kind == dueTopic && e.dueRank == 0 {
		p.lastDueRank++
		e.dueRank = p.lastDueRank
	}
	// Nearly every entry goes last.
	if len(p.ready) == 0 || byTurn(p.ready[len(p.ready)-1], e) < 0 {
		p.ready = append(p.ready, e)
		return
	}
	at, _ := slices.BinarySearchFunc(p.ready, e, byTurn)
	p.ready = slices.Insert(p.ready, at, e)
}

func byTurn(a, b *entry) int {
	return cmp.Or(cmp.Compare(a.dueRank, b.dueRank), cmp.Compare(a.record.Offset, b.record.Offset))
}
