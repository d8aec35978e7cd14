package group

import (
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/engineapi/jobrun"
	"github.com/goconsumer/consumer/transport/kafka/internal/message"
	"github.com/goconsumer/consumer/transport/kafka/internal/offsets"
)

// entry is an unfinished record of an assigned partition, and the Native value of its delivery.
type entry struct {
	part   *partition
	record *kgo.Record
	// crashes counts the worker crashes during which the record may have been in flight.
	crashes  int
	isolated bool // a topics.Set.IsolatedCopy, which must run alone
	foreign  bool // the value is another program's message
	// dueRank orders the records of a due partition by when they became ready. It is 0 in other partitions.
	dueRank int64
	key     *keyQueue      // nil unless it is in strict order
	retry   *offsets.Retry // nil unless it is retried or isolated in place
	// dispatchedIn is the partition's postponement at the last dispatch, or nil.
	dispatchedIn *postponement

	// mayHaveRun is set if an earlier assignment may have started the job.
	mayHaveRun bool
	// reserved is set once a sent or upcoming commit lists the record as in flight.
	reserved bool
	// dispatchable is set by applyCommit once that commit has succeeded.
	dispatchable bool
	inFlight     bool
	reported     bool // the engine has had its redelivery event
	// finished is set once the record is finished, or once a new entry has taken over for an in-place retry.
	finished bool
	detached bool
	// own is the copy that detach makes, which thus needs no allocation.
	own kgo.Record
}

var _ core.Republisher = (*entry)(nil)

// PoisonThreshold is the crash count from which the engine runs a job alone. It releases any
// job that is received together with such a job.
const PoisonThreshold = 2

func (e *entry) suspectedPoison() bool {
	return e.crashes >= PoisonThreshold || (e.retry != nil && e.retry.Crashes > 0)
}

// detach copies the record, which otherwise keeps its whole fetched batch in memory.
func (e *entry) detach() {
	if e.detached {
		return
	}
	r := e.record
	size := len(r.Key) + len(r.Value)
	var copied []kgo.RecordHeader
	headers := r.Headers
	if !e.part.marker.HasOnlyMark(r) {
		copied = slices.Clone(r.Headers)
		headers = copied
	}
	for _, h := range copied {
		size += len(h.Value)
	}
	buffer := make([]byte, 0, size)
	clone := func(b []byte) []byte {
		if b == nil {
			return nil
		}
		buffer = append(buffer, b...)
		return slices.Clip(buffer[len(buffer)-len(b):])
	}
	e.own = kgo.Record{
		Key: clone(r.Key), Value: clone(r.Value), Headers: headers, Timestamp: r.Timestamp,
		Topic: e.part.topic, Partition: r.Partition, Offset: r.Offset, LeaderEpoch: r.LeaderEpoch,
	}
	for i := range copied {
		copied[i].Value = clone(copied[i].Value)
	}
	e.record = &e.own
	e.detached = true
}

// due returns when the job may run, or the zero time if it has no delay.
func (e *entry) due() time.Time {
	if e.retry != nil {
		return time.UnixMilli(e.retry.Due)
	}
	return message.Due(e.record)
}

// isHeld reports whether the job waits for an operator; see jobrun.ReasonHeld.
func (e *entry) isHeld() bool { return e.retry != nil && jobrun.IsHold(time.Until(e.due())) }

// JobID implements core.Identifier. A copy in the due topic has the id of its original.
func (e *entry) JobID() string { return message.ID(e.record) }

// CanRepublish implements core.Republisher.
func (e *entry) CanRepublish() bool { return e.key == nil }

// delivery converts e for the engine. Found is its crash count, and Charged means that a crash
// of this run is already counted.
func (e *entry) delivery() *core.Delivery {
	d := message.Delivery(e.record, e.part.source.cfg.Binding.Content)
	d.Foreign = e.foreign
	d.Lane = e.part.lane
	d.Found = core.Count{N: e.crashes}
	d.Charged = e.isolated
	d.Lost = e.part.lost
	d.Native = e
	d.Returned = e.mayHaveRun
	if r := e.retry; r != nil {
		d.Returned = true
		d.Attempt = r.Attempt
		d.Deferred = r.Deferred
		d.Crashes = r.Crashes
	}
	return d
}
