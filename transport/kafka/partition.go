package kafka

import (
	"bytes"
	"cmp"
	"math"
	"math/bits"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/transport/kafka/internal/message"
	"github.com/goconsumer/consumer/transport/kafka/internal/offsets"
)

// kind is what the records of a topic are to the group.
type kind uint8

const (
	kindJobs kind = iota // run
	kindDue              // are held until due, and run
	kindTier             // are held until their tier is over, and move on
)

// partition is the ownership of one partition, from its assignment until it is gone.
// All of it but what is set by newPartition is guarded by the source's mu.
type partition struct {
	member  *member
	topic   string
	number  int32
	kind    kind
	step    time.Duration // of a tier
	strict  bool          // jobs: a retry is held in its place, and what its key has later waits for it
	lane    core.Lane
	topicID [16]byte
	lost    chan struct{} // closed when it is gone

	moving sync.WaitGroup // tier: what is on its way to the next one; nothing is added while revoking
	hops   []*entry       // tier: what is to move on
	moved  int            // tier: what is moving on, or has and no commit says so

	revoking bool // nothing more is handed out
	gone     bool // results are stale

	misplaced bool // where its log goes on is looked for: what comes of it is ignored

	progress offsets.Progress
	found    offsets.Crashes
	holds    offsets.Holds
	next     int64 // the offset after the last one that was read
	epoch    int32 // leader epoch of the last one that was polled

	unread     []*kgo.Record    // polled, and not looked at yet: read makes their entries
	ready      []*entry         // to be handed out, in this order; empty only when unread is
	lines      map[string]*line // strict order: by key
	charged    *entry           // strict order: the one whose hold has a charge for the run under way
	behind     int              // entries that wait in their lines
	unfinished int              // entries that are not finished, ready and waiting ones included
	inFlight   int              // handed out and not finished
	foundOut   int              // those of them that were found
	paused     bool             // not fetched: the window is full
	cut        bool             // the last commit did not have room for all that is finished
	halted     bool             // not handed out: the engine's window is full

	high    int64     // jobs: the offset after the highest one that was handed out
	mark    int64     // jobs: as the last commit says; nothing from there on is handed out
	block   int64     // jobs: how far beyond high the next commit's mark will be
	sized   time.Time // jobs: when block was last looked at
	from    int64     // jobs: high then
	starved bool      // jobs: a hand-out has waited for a commit since the last one
	asked   []*entry  // where records are noted: the next commit says that they are out

	changed bool // the last commit is not up to date
	unheard bool // the last commit failed, and not for a rebalance
	answers []func(error)
	waiting time.Time // since when the first answer waits
}

// entry is one record that is not finished.
type entry struct {
	part     *partition
	record   *kgo.Record
	found    int
	charged  bool
	line     *line         // strict order: its key's; nil = it has none
	hold     *offsets.Hold // for the run to come; nil = the record says all
	out      bool          // handed out
	noted    bool          // where records are noted: a commit says so, or will
	allowed  bool          // where records are noted: the commit is made
	counted  bool          // the engine was told that it was found
	finished bool          // or another entry of its record is in its place
	detached bool          // record is its own
}

// isSuspect says whether the engine runs it alone.
func (e *entry) isSuspect() bool {
	return e.found >= suspectAfter || e.hold != nil && e.hold.Crashes > 0
}

func newPartition(m *member, topic string, number int32) *partition {
	p := &partition{
		member: m, topic: topic, number: number, epoch: -1, lost: make(chan struct{}),
		lane:  core.Lane(topic + "/" + strconv.Itoa(int(number))),
		block: m.source.leastBlock(),
	}
	t := m.source.topology
	switch step, isTier := t.StepOf(topic); {
	case isTier:
		p.kind, p.step = kindTier, step
	case topic == t.Due():
		p.kind = kindDue
	default:
		if p.strict = t.options.RetryOrder == RetryStrict; p.strict {
			p.lines = map[string]*line{}
		}
	}
	return p
}

// notes says whether a commit says of each record beforehand that it is out. Elsewhere
// records are handed out in their order, and the commit's mark says it of all.
func (p *partition) notes() bool { return p.kind == kindDue || p.strict }

// window is how many unfinished records are held.
func (p *partition) window() int {
	if p.kind == kindDue {
		return p.member.source.dueWindow()
	}
	return p.member.source.topology.options.Window
}

// isFull says whether no more should be fetched.
func (p *partition) isFull() bool {
	return p.onHand() >= p.window() || p.readyBytes() >= fetchBytes || p.kind == kindDue && p.next-p.progress.Base >= maxWindow
}

// onHand is how many records are not finished, unread ones included.
func (p *partition) onHand() int { return p.unfinished + len(p.unread) }

// readyBytes is nearly what the records weigh that wait to be handed out.
func (p *partition) readyBytes() int {
	if len(p.ready) == 0 {
		return 0
	}
	return (len(p.ready) + len(p.unread)) * len(p.ready[0].record.Value)
}

// hasRoom says whether a partition that was full may be fetched again: when half of what
// does not wait in a line is finished.
func (p *partition) hasRoom() bool {
	return p.onHand()-p.behind <= (p.window()-p.behind)/2 && p.readyBytes() <= fetchBytes/2 && (p.kind != kindDue || p.next-p.progress.Base <= maxWindow/2)
}

// fits says whether a commit has room for whatever is finished, in any order, when the
// record at offset is handed out too: as one bit for each offset, or as one run for each
// that there is and each that the records in flight can make. What is in the way ends, at
// the latest with the last one in flight or held: the lowest one may always run, and closes
// a gap.
func (p *partition) fits(offset int64) bool {
	if p.inFlight == 0 && len(p.holds) == 0 || offset == p.progress.Base {
		return true
	}
	room := int64(p.room())
	reach := max(offset+1, p.progress.Top()) - p.progress.Base
	runs := int64(len(p.progress.Runs) + p.inFlight + 1)
	return !p.cut && (reach <= 8*room || runs*2*varintSize(reach) <= room)
}

// room is what a commit has left for what is finished, if all that is in flight, and one
// more, is held in its place.
func (p *partition) room() int {
	if p.kind == kindDue {
		return offsets.MaxPacked - offsets.HeaderBytes - offsets.CrashRecordBytes*offsets.MaxCrashRecords
	}
	held := len(p.holds)
	if p.strict {
		held += p.inFlight + 1
	}
	offset := int(varintSize(p.next - p.progress.Base))
	return offsets.MaxPacked - offsets.HeaderBytes - offsets.CrashRangeBytes*min(len(p.found.Ranges), offsets.MaxCrashRanges) - (offset+1)*len(p.found.Records) - (offset+offsets.HoldBytes)*held
}

func varintSize(n int64) int64 { return int64(bits.Len64(uint64(n))+6) / 7 }

// readAhead is how many jobs are made ready at once. A poll may bring a hundred thousand, and
// an entry for each would take a good part of what they take. Where each record's own time or
// key says when it can run, all are looked at.
func (p *partition) readAhead() int {
	if p.kind == kindJobs && !p.strict {
		return 64
	}
	return math.MaxInt
}

// readOnLocked takes over what was polled until enough is ready. s.mu is held.
func (p *partition) readOnLocked(enough int) {
	for len(p.ready) < enough && len(p.unread) > 0 {
		r := p.unread[0]
		p.unread[0] = nil
		p.unread = p.unread[1:]
		if e := p.read(r); e != nil {
			p.member.source.sortLocked(e)
		}
	}
}

// read takes one record over and returns its entry; nil when there is nothing to do
// for it.
func (p *partition) read(r *kgo.Record) *entry {
	if r.Offset < p.next {
		return nil
	}
	if r.Offset > p.next { // compaction, aborted transactions and markers leave holes
		p.finish(p.next, r.Offset)
	}
	p.next = r.Offset + 1
	if r.Attrs.IsControl() {
		p.finish(r.Offset, p.next)
		return nil
	}
	if p.progress.IsFinished(r.Offset) { // by the owner before
		return nil
	}
	p.unfinished++
	if p.kind == kindJobs {
		message.StripReserved(r)
	}
	e := &entry{part: p, record: r}
	if p.kind != kindJobs || p.strict { // it may wait for long
		e.detach()
	}
	e.hold, e.found = p.holds.Of(r.Offset), p.found.RecordCount(r.Offset)
	switch {
	case p.kind == kindDue:
		e.found += message.Redeliveries(r)
		_, e.charged = message.Header(r, message.HeaderCharged)
	case e.hold == nil: // else its run has ended since
		e.found = max(e.found, p.found.RangeCount(r.Offset))
	}
	return e
}

// detach gives an entry a record of its own: the one that was read keeps its whole batch in
// memory.
func (e *entry) detach() {
	if e.detached {
		return
	}
	r := e.record
	body := append(append(make([]byte, 0, len(r.Key)+len(r.Value)), r.Key...), r.Value...)
	e.record = &kgo.Record{
		Headers: slices.Clone(r.Headers), Timestamp: r.Timestamp,
		Topic: e.part.topic, Partition: r.Partition, Offset: r.Offset, LeaderEpoch: r.LeaderEpoch,
	}
	if r.Key != nil {
		e.record.Key = body[:len(r.Key):len(r.Key)]
	}
	if r.Value != nil {
		e.record.Value = body[len(r.Key):]
	}
	for i := range e.record.Headers {
		e.record.Headers[i].Value = bytes.Clone(e.record.Headers[i].Value)
	}
	e.detached = true
}

// finish notes that offsets are finished, to be committed.
func (p *partition) finish(from, to int64) {
	p.progress.Finish(from, to)
	p.changed = true
}

// putBack makes an entry the next of its partition that is handed out: among jobs it
// takes its own place, among due ones it goes in front.
func (p *partition) putBack(e *entry) {
	at := 0
	if p.kind == kindJobs {
		at, _ = slices.BinarySearchFunc(p.ready, e.record.Offset, func(r *entry, offset int64) int { return cmp.Compare(r.record.Offset, offset) })
	}
	p.ready = slices.Insert(p.ready, at, e)
}

// JobID implements core.Identifier. A body that came to the due store as it was keeps the
// id that it had before.
func (e *entry) JobID() string { return message.ID(message.Origin(e.record)) }

// delivery is what the engine gets.
func (e *entry) delivery() *core.Delivery {
	d := deliveryOf(e.record)
	d.Lane, d.Found, d.Charged, d.Lost, d.Native = e.part.lane, core.Count{N: e.found}, e.charged, e.part.lost, e
	if h := e.hold; h != nil {
		d.Attempt, d.Deferred, d.Crashes = h.Attempt, h.Deferred, h.Crashes
	}
	return d
}

// deliveryOf is what a record says by itself, but for an id.
func deliveryOf(r *kgo.Record) *core.Delivery {
	d := &core.Delivery{Body: r.Value, Key: string(r.Key), Ref: message.Ref(r)}
	if len(r.Headers) == 0 {
		return d
	}
	for _, h := range message.UserHeaders(r.Headers) {
		d.Headers = append(d.Headers, core.Header{Name: h.Key, Value: h.Value})
	}
	return d
}
