package jobrecord

import (
	"slices"

	"github.com/goconsumer/consumer/internal/base/codec"
)

// An entry or marker is a base layout followed by an extension, which the first releases have not stored.

// Encoded is the Source of a store that keeps bytes. An unknown id has "", and so have all if it is nil.
type Encoded []string

// Fill implements Source.
func (entries Encoded) Fill(i int, entry *Entry) error {
	if entries == nil || entries[i] == "" {
		return nil
	}
	return codec.Decode(entries[i], entry, entryLayout)
}

// Decode reads the result of Entry.Encode.
func Decode(id, data string) (*Entry, error) { return Read(id, Encoded{data}, 0) }

// Encode returns the bytes of an entry, and sets SeqOffset of its records.
func (entry *Entry) Encode() []byte {
	const usualBytes = 256
	return codec.Encode(make([]byte, 0, usualBytes), entry, entryLayout)
}

func entryLayout(c *codec.Codec, entry *Entry) {
	first := entry.First()
	RecordLayout(c, first)
	if c.AtEnd() {
		first.deriveExtension()
		return
	}
	extraLayout(c, first)
	others := slices.DeleteFunc(slices.Clone(entry.Records[1:]), func(e *Edit) bool { return !e.Stored() })
	codec.Items(c, &others, func(c *codec.Codec, e **Edit) {
		if c.Reading() {
			*e = &Edit{}
		}
		codec.Ints(c, &(*e).Slot)
		RecordLayout(c, &(*e).Record)
		extraLayout(c, &(*e).Record)
	})
	if c.Reading() {
		entry.Records = append(entry.Records, others...)
	}
	var room [2]*Record
	records := append(room[:0], first)
	for _, e := range others {
		records = append(records, &e.Record)
	}
	trailerLayout(c, records)
}

// trailerLayout has two further extensions: the publishers, and then the addresses.
func trailerLayout(c *codec.Codec, records []*Record) {
	hasAddress := slices.ContainsFunc(records, func(r *Record) bool { return r.Address != "" })
	hasPublisher := slices.ContainsFunc(records, func(r *Record) bool { return r.Publisher != "" })
	if !c.Continues(hasPublisher || hasAddress) {
		return
	}
	for _, r := range records {
		codec.Texts(c, &r.Publisher)
	}
	if !c.Continues(hasAddress) {
		return
	}
	for _, r := range records {
		codec.Texts(c, &r.Address)
	}
}

// RecordLayout is the base layout of a record.
func RecordLayout(c *codec.Codec, r *Record) {
	r.SeqOffset = c.Written()
	codec.Ints(c, &r.Seq, &r.Revision, &r.Progress.Done, &r.Progress.Total)
	codec.Ints(c, &r.Attempt, &r.MaxAttempts, &r.Progress.Percent, &r.Step, (*int)(&r.Priority))
	codec.Texts(c, &r.Process, &r.Type, (*string)(&r.State))
	codec.Repeatable(c, &r.Error)
	codec.Texts(c, &r.Reason)
	codec.Texts(c, &r.Result, &r.Progress.Data, &r.EarlierResult)
	codec.Times(c, &r.CreatedAt, &r.UpdatedAt, &r.RunAt, &r.StartedAt, &r.FailedAt, &r.FinishedAt)
	codec.Times(c, &r.StepAt, &r.Due, &r.MarkerUntil, &r.LockedUntil)
	codec.Flags(c, &r.Cancelled, &r.Removed, &r.RemoveOnComplete, &r.HasPayload, &r.HasLogs, &r.MetaOmitted, &r.IsCopy)
	codec.Ints(c, &r.CancelBelow, &r.Reports)
	codec.Items(c, &r.Outstanding, func(c *codec.Codec, revision *int64) { codec.Ints(c, revision) })
	codec.Items(c, &r.Attempts, func(c *codec.Codec, a *Attempt) {
		codec.Ints(c, &a.Number, &a.Version)
		codec.Texts(c, &a.Worker, (*string)(&a.Outcome))
		codec.Repeatable(c, &a.Error)
		codec.Times(c, &a.StartedAt, &a.FinishedAt)
	})
}

// extraLayout has the fields of a record that follow the base layout.
func extraLayout(c *codec.Codec, r *Record) {
	codec.Texts(c, &r.PublishedAs)
	codec.Ints(c, &r.Floor, &r.PrunedBelow)
	codec.Items(c, &r.Publishes, func(c *codec.Codec, p *Publish) { publishLayout(c, p, r.Revision) })
}

// publishLayout stores the revision relative to base, and only the fields still in use.
func publishLayout(c *codec.Codec, p *Publish, base int64) {
	offset := p.Revision - base
	codec.Flags(c, &p.Current, &p.Finished, &p.Cancelled, &p.Foreign, &p.ForAll)
	codec.Ints(c, &offset, &p.Tag)
	p.Revision = base + offset
	if p.Foreign {
		codec.Texts(c, &p.Queue)
		codec.Ints(c, &p.Step)
		codec.Ints(c, &p.Owner)
		codec.Times(c, &p.SeenAt)
	}
	if !p.Finished || p.Cancelled {
		codec.Times(c, &p.RunAt, &p.Until)
		codec.Texts(c, &p.UniqueKey, &p.UniqueIn)
	}
}

// MarkerLayout is the form of a marker in every store.
func MarkerLayout(c *codec.Codec, m *Marker) {
	codec.Ints(c, &m.CancelBelow, &m.Reports)
	if c.AtEnd() {
		m.Floor = m.CancelBelow
		return
	}
	codec.Ints(c, &m.Floor)
	codec.Items(c, &m.Cancelled, func(c *codec.Codec, p *Publish) { publishLayout(c, p, m.CancelBelow) })
	hasAddress := slices.ContainsFunc(m.Cancelled, func(p Publish) bool { return p.In.address != "" })
	if !c.Continues(hasAddress || !m.LockedUntil.IsZero()) {
		return
	}
	codec.Times(c, &m.LockedUntil)
	if !c.Continues(hasAddress) {
		return
	}
	for i := range m.Cancelled {
		in := &m.Cancelled[i].In
		codec.Texts(c, &in.process, &in.address)
		codec.Flags(c, &in.hasWorker)
	}
}
