package deadletter

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/errtext"
	"github.com/goconsumer/consumer/internal/base/glob"
	"github.com/goconsumer/consumer/internal/shared/jobmatch"
)

// Filter selects the entries that match all of its non-zero fields.
type Filter struct {
	Type   string    // job type; * stands for any run of characters
	Reason string    // exact match
	Error  string    // part of the error text
	Since  time.Time // selects the entries at or after this time
	Until  time.Time // selects the entries before this time
	ID     string    // exact match
	Limit  int       // maximum number of matches (a replay counts only replayable ones); 0 = no limit

	// Without is a comma-separated list of processes whose entries are excluded.
	Without string
	// Refs is a comma-separated list of the entries to select; see [Entry.Ref].
	Refs string
	// Where is an additional custom condition.
	Where interface{ Match(*Entry) bool }

	// Cause is the id of a group of failures; see [Entry.CauseID].
	Cause string
	// Fields has conditions on the job's payload and meta that must all hold, separated by spaces:
	// `payload.orderId=4711 meta.tenant="Acme Inc"`. They compare whole values. 4711 matches the number
	// and the string, and a JSON string matches only that string. An entry without a job matches none.
	Fields string
	// Text must occur in the id, type or error, or in a value of the payload or meta, in any case. It
	// means the same as in tracking.Query.
	Text string
	// IgnoreCase makes Type and Error match in any case.
	IgnoreCase bool
}

// IDs is a value for Filter.Where that matches the entries with one of the ids.
type IDs []string

// Match reports whether e has one of the ids.
func (ids IDs) Match(e *Entry) bool { return slices.Contains(ids, e.ID) }

// CauseID identifies the failures that have e's job type and e's error, apart from values such
// as numbers and addresses.
func (e *Entry) CauseID() string {
	if e.Record.Job == nil {
		return errtext.CauseID("", e.Record.Error)
	}
	return errtext.CauseID(e.Record.Job.Type, e.Record.Error)
}

// Ref tells apart the entries that have one id. Two entries have the same only if their jobs and
// failures are equal, down to the second.
func (e *Entry) Ref() string {
	r := &e.Record
	// The stored bytes would not do, because they can have headers that a broker changes with each read.
	sum := sha256.New()
	fmt.Fprintf(sum, "%q %d %q %q %q %q", e.ID, r.At.Unix(), r.Process, r.Reason, r.Error, r.Raw)
	if r.Job != nil {
		fmt.Fprintf(sum, " %q %d %s %s", r.Job.Type, r.Job.Attempt, r.Job.Meta.JSON(), r.Job.Payload)
	}
	return hex.EncodeToString(sum.Sum(nil)[:8])
}

// IsEmpty reports whether f has neither a condition nor a limit.
func (f Filter) IsEmpty() bool { return f == Filter{IgnoreCase: f.IgnoreCase} }

// Match reports whether e matches. It ignores Limit.
func (f Filter) Match(e *Entry) bool {
	r := &e.Record
	switch {
	case f.ID != "" && f.ID != e.ID,
		f.Where != nil && !f.Where.Match(e),
		f.Reason != "" && f.Reason != r.Reason,
		f.Error != "" && !strings.Contains(f.fold(r.Error), f.fold(f.Error)),
		!f.Since.IsZero() && r.At.Before(f.Since),
		!f.Until.IsZero() && !r.At.Before(f.Until),
		r.Process != "" && strings.Contains(","+f.Without+",", ","+r.Process+","),
		f.Type != "" && (r.Job == nil || !glob.Match(f.fold(f.Type), f.fold(r.Job.Type))):
		return false
	}
	// These checks come last, because they cost most.
	return f.hasFields(r.Job) && f.hasText(e) && f.hasRef(e) && (f.Cause == "" || f.Cause == e.CauseID())
}

// Check returns the syntax error in f.Fields, or nil. A filter with such an error matches nothing.
func (f Filter) Check() error {
	if f.Fields == "" {
		return nil
	}
	if _, err := jobmatch.ParseWhere(f.Fields); err != nil {
		return fmt.Errorf("where: %w", err)
	}
	return nil
}

func (f Filter) hasFields(job *core.Job) bool {
	if f.Fields == "" {
		return true
	}
	conditions, err := jobmatch.ParseWhere(f.Fields)
	if err != nil || job == nil {
		return false
	}
	return !slices.ContainsFunc(conditions, func(c jobmatch.Condition) bool { return !c.Holds(job.Payload, job.Meta.JSON()) })
}

func (f Filter) hasRef(e *Entry) bool {
	return f.Refs == "" || strings.Contains(","+f.Refs+",", ","+e.Ref()+",")
}

func (f Filter) hasText(e *Entry) bool {
	if f.Text == "" {
		return true
	}
	parts := jobmatch.Job{ID: e.ID, Error: e.Record.Error}
	if job := e.Record.Job; job != nil {
		parts.Type = job.Type
		parts.Meta = job.Meta.JSON()
		parts.Payload = job.Payload
	}
	return jobmatch.NewSearch(f.Text).InJob(parts)
}

func (f Filter) fold(text string) string {
	if f.IgnoreCase {
		return strings.ToLower(text)
	}
	return text
}
