// Package pgrecord is the form of a tracking record in PostgreSQL: a row of consumer_tracking_records.
// The tracking store and the migration of its earlier tables share it.
//
// The rules of tracking read and write the records of one job id as an entry, which the other stores
// keep as bytes. Split turns an entry into records, and Join restores it exactly.
package pgrecord

import (
	"strconv"
	"time"

	"github.com/goconsumer/consumer/internal/base/rawjson"
	"github.com/goconsumer/consumer/internal/pgsql"
)

// Record is the job with an id in one process. Its fields are those of the rules' own record.
type Record struct {
	Slot                 int
	Seq                  int64
	Process, Type, State string
	Priority             int

	Attempt, MaxAttempts int
	Attempts             []Attempt
	Error, Reason        string
	// Result and ProgressData are JSON.
	Result, ProgressData        string
	ProgressDone, ProgressTotal int64
	ProgressPercent             int

	CreatedAt, UpdatedAt, RunAt, StartedAt, FailedAt, FinishedAt time.Time

	Cancelled, Removed, HasPayload, MetaOmitted, HasLogs bool

	Revision    int64
	Step        int
	StepAt, Due time.Time
	Control
}

// Attempt is an element of the column attempts.
type Attempt struct {
	Number     int       `json:"number"`
	Worker     string    `json:"worker"`
	StartedAt  time.Time `json:"started_at"`
	FinishedAt time.Time `json:"finished_at,omitzero"`
	Outcome    string    `json:"outcome,omitempty"`
	Error      string    `json:"error,omitempty"`
	Version    int       `json:"version"`
}

// Column returns the column attempts of a record that has only this attempt. Nearly every job needs one, so it
// avoids reflection.
func (a Attempt) Column() string {
	const usualBytes = 256
	text := append(make([]byte, 0, usualBytes), `[{"number":`...)
	text = strconv.AppendInt(text, int64(a.Number), 10)
	text = appendText(text, `,"worker":`, a.Worker)
	text = appendTime(text, `,"started_at":`, a.StartedAt)
	if !a.FinishedAt.IsZero() {
		text = appendTime(text, `,"finished_at":`, a.FinishedAt)
	}
	if a.Outcome != "" {
		text = appendText(text, `,"outcome":`, a.Outcome)
	}
	if a.Error != "" {
		text = appendText(text, `,"error":`, a.Error)
	}
	text = append(text, `,"version":`...)
	text = strconv.AppendInt(text, int64(a.Version), 10)
	text = append(text, "}]"...)
	return string(text)
}

func appendText(text []byte, prefix, value string) []byte {
	text = append(text, prefix...)
	return rawjson.AppendString(text, pgsql.Text(value))
}

func appendTime(text []byte, prefix string, at time.Time) []byte {
	text = append(text, prefix...)
	text = append(text, '"')
	text = at.Truncate(time.Microsecond).UTC().AppendFormat(text, time.RFC3339Nano)
	return append(text, '"')
}

// Control is the column control. It has only the address for a job that was published once and never cancelled.
type Control struct {
	Publishes []Publish `json:"publishes,omitzero"`

	Origin           string `json:"origin,omitempty"`
	Publisher        string `json:"publisher,omitempty"`
	EarlierResult    string `json:"earlier_result,omitempty"`
	RemoveOnComplete bool   `json:"remove_on_complete,omitempty"`
	IsCopy           bool   `json:"is_copy,omitempty"`
	Reports          int64  `json:"reports,omitempty"`

	Floor          int64     `json:"floor,omitempty"`
	ForgottenBelow int64     `json:"forgotten_below,omitempty"`
	CancelBelow    int64     `json:"cancel_below,omitempty"`
	Outstanding    []int64   `json:"outstanding,omitempty"`
	MarkerUntil    time.Time `json:"marker_until,omitzero"`
	LockedUntil    time.Time `json:"locked_until,omitzero"`

	// These have the values that their columns cannot hold as they are.
	ExactProcess      string `json:"exact_process,omitempty"`
	ExactProgressData []byte `json:"exact_progress_data,omitempty"`

	// Address must stay last, because first_runs.sql concludes from a column that starts with it that it has nothing else.
	Address string `json:"address,omitempty"`
}

// AddressColumn returns the column control of a record that has only its address there.
func AddressColumn(address string) string {
	if address == "" {
		return ""
	}
	const usualBytes = 64
	return string(appendText(make([]byte, 0, usualBytes), `{"address":`, address)) + "}"
}

// Publish is one sending of a job id.
type Publish struct {
	Revision  int64     `json:"revision"`
	Tag       int64     `json:"tag,omitempty"`
	Current   bool      `json:"current,omitempty"`
	Finished  bool      `json:"finished,omitempty"`
	Cancelled bool      `json:"cancelled,omitempty"`
	ForAll    bool      `json:"for_all,omitempty"`
	RunAt     time.Time `json:"run_at,omitzero"`
	Until     time.Time `json:"until,omitzero"`
	UniqueKey string    `json:"unique_key,omitempty"`
	UniqueIn  string    `json:"unique_in,omitempty"`

	Foreign bool   `json:"foreign,omitempty"`
	Queue   string `json:"queue,omitempty"`
	Step    int    `json:"step,omitempty"`
	// Owner is the id of the run that has the job, negated once the run has returned it. It is stored as holder.
	Owner  int64     `json:"holder,omitempty"`
	SeenAt time.Time `json:"seen_at,omitzero"`
}

// onlyPublish returns the publish that the columns imply, so that most rows need no list.
func (r *Record) onlyPublish() Publish {
	isFinished := r.State == "complete" || r.State == "dead" || r.State == "discarded"
	if isFinished {
		return Publish{Revision: r.Revision, Current: true, Finished: true}
	}
	return Publish{Revision: r.Revision, Current: true, RunAt: r.RunAt}
}

// convertTexts applies a function to the texts that end up in JSON.
func (r *Record) convertTexts(convert func(string) string) {
	for _, text := range []*string{&r.Origin, &r.Publisher, &r.EarlierResult, &r.ExactProcess, &r.Address} {
		*text = convert(*text)
	}
	for i := range r.Attempts {
		a := &r.Attempts[i]
		a.Worker = convert(a.Worker)
		a.Error = convert(a.Error)
	}
	for i := range r.Publishes {
		p := &r.Publishes[i]
		p.UniqueKey = convert(p.UniqueKey)
		p.UniqueIn = convert(p.UniqueIn)
		p.Queue = convert(p.Queue)
	}
}
