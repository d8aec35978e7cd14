package storage

import (
	"strings"
	"time"
)

// MaxLogLines is the number of lines that a store keeps for one record.
const MaxLogLines = 1000

// SlotSeparator follows the job id in the key of every record of an entry but the first, whose key
// is the id. It cannot occur in UTF-8.
const SlotSeparator = "\xff\x00"

// IDOf returns the job id in a record's key.
func IDOf(key string) string {
	id, _, _ := strings.Cut(key, SlotSeparator)
	return id
}

// Change replaces the entry of one job id. A store copies what it keeps, except for strings.
type Change struct {
	ID string
	// Position is the index of ID in the arguments of the Editor.
	Position int
	Entry    []byte // nil deletes the entry; the store may append to it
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

	StaleRemoved, StaleAdded []StaleMessage // removals apply first
}

// Row is the change to one record of an entry.
type Row struct {
	Key string
	// Seq is 0 for a new record. The store gives it the next sequence number, and puts that into
	// Change.Entry: as a signed varint, in place of the byte at SeqAt.
	Seq      int64
	SeqAt    int
	From, To Index // the zero Index if it is not listed

	Finished bool // a full store evicts finished records first
	Removed  bool // its envelope and log are deleted
	Deleted  bool // it is not part of the entry any more
	HasLogs  bool // the record has log lines, or had some earlier

	Envelope []byte // replaces the stored one, unless it is nil
	Omitted  Omitted
	// Terms has the term of Envelope for each of Change.Fields.
	Terms  []Term
	Logs   []LogLine
	Events []Event
	Worked time.Duration
}

// IsNew reports whether the store must number the record.
func (r *Row) IsNew() bool { return r.Seq == 0 && !r.Deleted }

// Omitted names the parts of a job that its stored envelope lacks.
type Omitted struct{ Payload, Meta bool }

// StaleMessage is a message at the broker that no worker will run.
type StaleMessage struct {
	Process, Name string
	Due           int64 // Unix milliseconds
}

// LogLine is one line of a job's log.
type LogLine struct {
	Time    time.Time
	Attempt int
	Text    string
}

// Event is one change of a job. The store sets its ID.
type Event struct {
	ID                                       string
	Name, JobID, Process, Type, State, Error string
	Attempt, Progress                        int
	Time                                     time.Time
}

// EventGap is the name of the event that a store returns in place of those that it has trimmed.
const EventGap = "gap"

// EventEnqueue is the name of an event that accompanies every new envelope, in all releases.
const EventEnqueue = "enqueue"
