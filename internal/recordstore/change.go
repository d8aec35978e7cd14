package recordstore

import (
	"time"

	"github.com/goconsumer/consumer/internal/shared/jobrecord"
)

// MaxLogLines is the number of lines that a store keeps for one record.
const MaxLogLines = 1000

// Change replaces the entry of one job id. A store copies what it keeps, except for strings.
type Change struct {
	ID string
	// Position is the index of ID in the arguments of the Editor.
	Position int
	Entry    *jobrecord.Entry // nil deletes the entry
	// IsFirstPublish reports that the id was unknown, and that the entry has one publish and nothing else.
	IsFirstPublish bool

	// A marker is the part of an entry that workers look up. Few entries have one.
	Marker    []byte
	HadMarker bool

	// Due is the time from which Backend.Due returns the id. Zero means never.
	Due    time.Time
	HadDue bool
	Rows   []Row // the records that have changed, in the order of the entry

	// Fields names the fields whose indexes the writer updates. It is the same in all changes of a writer.
	Fields []string

	StaleRemoved, StaleAdded []jobrecord.StaleMessage // removals apply first
}

// Row is the change to one record of an entry.
type Row struct {
	Key string
	// Record is part of Change.Entry, unless it is deleted. Its Seq is 0 if it is new, and the store then numbers it.
	Record   *jobrecord.Record
	From, To jobrecord.Index // the zero Index if it is not listed

	Finished bool // a full store evicts finished records first
	Removed  bool // its envelope and log are deleted
	Deleted  bool // it is not part of the entry any more
	HasLogs  bool // the record has log lines, or had some earlier

	Envelope []byte // replaces the stored one, unless it is nil
	Omitted  Omitted
	// Terms has the term of Envelope for each of Change.Fields.
	Terms  []Term
	Logs   []jobrecord.LogLine
	Events []jobrecord.Event
	Worked time.Duration
}

// IsNew reports whether the store must number the record.
func (r *Row) IsNew() bool { return r.Record.Seq == 0 && !r.Deleted }

// Omitted names the parts of a job that its stored envelope lacks.
type Omitted struct{ Payload, Meta bool }

// EventGap is the name of the event that a store returns in place of those that it has trimmed.
const EventGap = "gap"
