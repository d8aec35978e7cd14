package manage

import (
	"encoding/json"

	"github.com/goconsumer/consumer/deadletter"
)

// DeadEntry summarises a dead letter for a listing.
type DeadEntry struct {
	ID         string `json:"id"`
	Ref        string `json:"ref"` // tells apart the dead letters that have one id
	Type       string `json:"type"`
	Reason     string `json:"reason"`
	Error      string `json:"error"`
	At         int64  `json:"at"` // unix seconds
	Attempt    int    `json:"attempt"`
	Replayed   int    `json:"replayed"`
	Queue      string `json:"queue"`
	Process    string `json:"process"`
	Transport  string `json:"transport"`
	Unreadable string `json:"unreadable,omitempty"` // why it cannot be replayed
}

// Entry summarises e.
func (d *DeadLetters) Entry(e *deadletter.Entry) DeadEntry {
	r := &e.Record
	entry := DeadEntry{
		ID: e.ID, Ref: e.Ref(), Reason: r.Reason, Error: r.Error, At: max(r.At.Unix(), 0),
		Queue: r.Queue, Process: r.Process, Transport: r.Transport,
	}
	if r.Job != nil {
		entry.Type = r.Job.Type
		entry.Attempt = r.Job.Attempt
		entry.Replayed = r.Job.Meta.Replayed()
	}
	if err := e.For(d.Process.Parser()).Err; err != nil {
		entry.Unreadable = err.Error()
	}
	return entry
}

// DeadDetail is a dead letter with its content.
type DeadDetail struct {
	DeadEntry
	Job json.RawMessage `json:"job"`           // null if the message is not a job
	Raw []byte          `json:"raw,omitempty"` // the message, if it is not a job
}

// Detail describes e in full.
func (d *DeadLetters) Detail(e *deadletter.Entry) DeadDetail {
	detail := DeadDetail{DeadEntry: d.Entry(e)}
	switch {
	case e.Record.Job != nil:
		detail.Job = e.Record.Job.Append(nil)
	case e.Record.Raw != nil:
		detail.Raw = e.Record.Raw
	default:
		detail.Raw = e.Stored
	}
	return detail
}
