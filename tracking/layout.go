package tracking

import (
	"fmt"
	"slices"

	"github.com/goconsumer/consumer/internal/base/codec"
	"github.com/goconsumer/consumer/tracking/internal/storage"
)

// An entry or marker is a base layout followed by an extension. Hosts that know only the base
// ignore the extension and drop it when they write, so both kinds can share a store.

// decodeEntry reads an entry. Empty data is an unknown id.
func decodeEntry(id, data string) (*entry, error) { return new(entryMemory).decode(id, data) }

// entryMemory is the memory of an entry with one record, in one piece that can be reused.
type entryMemory struct {
	entry   entry
	records [1]*edit
	first   edit
	// events has room for the events of a start and an outcome.
	events [2]storage.Event
}

// decode is decodeEntry into m, which must be zero.
func (m *entryMemory) decode(id, data string) (*entry, error) {
	n := &m.entry
	m.first.events = m.events[:0]
	m.records[0] = &m.first
	n.id = id
	n.records = m.records[:]
	if data != "" {
		if err := codec.Decode(data, n, entryLayout); err != nil {
			return nil, fmt.Errorf("job %q: %w", id, err)
		}
	}
	for _, e := range n.records {
		e.ID = id
		e.listedIn = e.index()
	}
	return n, nil
}

func entryLayout(c *codec.Codec, n *entry) {
	first := &n.records[0].record
	if n.records[0].deleted {
		first = &record{due: n.due()}
	}
	recordLayout(c, first)
	if c.AtEnd() {
		first.deriveExtension()
		return
	}
	extraLayout(c, first)
	others := slices.DeleteFunc(slices.Clone(n.records[1:]), func(e *edit) bool { return !e.stored() })
	codec.Items(c, &others, func(c *codec.Codec, e **edit) {
		if c.Reading() {
			*e = &edit{}
		}
		codec.Ints(c, &(*e).slot)
		recordLayout(c, &(*e).record)
		extraLayout(c, &(*e).record)
	})
	if c.Reading() {
		n.records = append(n.records, others...)
	}
	var room [2]*record
	records := append(room[:0], first)
	for _, e := range others {
		records = append(records, &e.record)
	}
	trailerLayout(c, records)
}

// trailerLayout has two further extensions: the publishers, and then the addresses.
func trailerLayout(c *codec.Codec, records []*record) {
	hasAddress := slices.ContainsFunc(records, func(r *record) bool { return r.address != "" })
	hasPublisher := slices.ContainsFunc(records, func(r *record) bool { return r.publisher != "" })
	if !c.Continues(hasPublisher || hasAddress) {
		return
	}
	for _, r := range records {
		codec.Texts(c, &r.publisher)
	}
	if !c.Continues(hasAddress) {
		return
	}
	for _, r := range records {
		codec.Texts(c, &r.address)
	}
}

// deriveExtension completes a record that has only the base layout, where a cancellation
// covers all lower revisions.
func (r *record) deriveExtension() {
	r.floor = r.cancelBelow
	r.forgottenBelow = r.revision
	foreign := r.revision%1000 == 0 || undated(r.revision) // createdAt has no microseconds
	r.publishes = []publish{{
		identity: identity{revision: r.revision, tag: unknownTag, foreign: foreign},
		current:  true, finished: r.State.Finished() || r.removed, runAt: r.RunAt,
	}}
}

func recordLayout(c *codec.Codec, r *record) {
	r.seqAt = c.Written()
	codec.Ints(c, &r.Seq, &r.revision, &r.Progress.Done, &r.Progress.Total)
	codec.Ints(c, &r.Attempt, &r.MaxAttempts, &r.Progress.Percent, &r.step, (*int)(&r.Priority))
	codec.Texts(c, &r.Process, &r.Type, (*string)(&r.State), &r.Error, &r.Reason)
	codec.Texts(c, &r.Result, &r.Progress.Data, &r.earlierResult)
	codec.Times(c, &r.CreatedAt, &r.UpdatedAt, &r.RunAt, &r.StartedAt, &r.FailedAt, &r.FinishedAt)
	codec.Times(c, &r.stepAt, &r.due, &r.markerUntil, &r.lockedUntil)
	codec.Flags(c, &r.Cancelled, &r.removed, &r.removeOnComplete, &r.hasPayload, &r.hasLogs, &r.metaOmitted, &r.isCopy)
	codec.Ints(c, &r.cancelBelow, &r.reports)
	codec.Items(c, &r.outstanding, func(c *codec.Codec, revision *int64) { codec.Ints(c, revision) })
	codec.Items(c, &r.Attempts, func(c *codec.Codec, a *Attempt) {
		codec.Ints(c, &a.Number, &a.version)
		codec.Texts(c, &a.Worker, (*string)(&a.Outcome), &a.Error)
		codec.Times(c, &a.StartedAt, &a.FinishedAt)
	})
}

// extraLayout has the fields of a record that follow the base layout.
func extraLayout(c *codec.Codec, r *record) {
	codec.Texts(c, &r.origin)
	codec.Ints(c, &r.floor, &r.forgottenBelow)
	codec.Items(c, &r.publishes, func(c *codec.Codec, p *publish) { publishLayout(c, p, r.revision) })
}

// publishLayout stores the revision relative to base, and only the fields still in use.
func publishLayout(c *codec.Codec, p *publish, base int64) {
	offset := p.revision - base
	codec.Flags(c, &p.current, &p.finished, &p.cancelled, &p.foreign, &p.forAll)
	codec.Ints(c, &offset, &p.tag)
	p.revision = base + offset
	if p.foreign {
		codec.Texts(c, &p.queue)
		codec.Ints(c, &p.step)
		codec.Ints(c, &p.owner)
		codec.Times(c, &p.seenAt)
	}
	if !p.finished || p.cancelled {
		codec.Times(c, &p.runAt, &p.until)
		codec.Texts(c, &p.uniqueKey, &p.uniqueIn)
	}
}

func markerLayout(c *codec.Codec, m *marker) {
	codec.Ints(c, &m.cancelBelow, &m.reports)
	if c.AtEnd() {
		m.floor = m.cancelBelow
		return
	}
	codec.Ints(c, &m.floor)
	codec.Items(c, &m.cancelled, func(c *codec.Codec, p *publish) { publishLayout(c, p, m.cancelBelow) })
	hasAddress := slices.ContainsFunc(m.cancelled, func(p publish) bool { return p.in.address != "" })
	if !c.Continues(hasAddress || !m.lockedUntil.IsZero()) {
		return
	}
	codec.Times(c, &m.lockedUntil)
	if !c.Continues(hasAddress) {
		return
	}
	for i := range m.cancelled {
		in := &m.cancelled[i].in
		codec.Texts(c, &in.process, &in.address)
		codec.Flags(c, &in.hasWorker)
	}
}
