// Package pgrecord is the form of a tracking record in PostgreSQL: a row of consumer_tracking_records.
// The tracking store and the migration of its earlier tables share it.
//
// Entry.AppendRows encodes the records of one job id, and Rows reads them.
package pgrecord

import (
	"strconv"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/rawjson"
	"github.com/goconsumer/consumer/internal/pgsql"
	"github.com/goconsumer/consumer/internal/shared/jobrecord"
)

// attempt is an element of the column attempts.
type attempt struct {
	Number     int          `json:"number"`
	Worker     string       `json:"worker"`
	StartedAt  time.Time    `json:"started_at"`
	FinishedAt time.Time    `json:"finished_at,omitzero"`
	Outcome    core.Outcome `json:"outcome,omitempty"`
	Error      string       `json:"error,omitempty"`
	Version    int          `json:"version"`
}

// AttemptsColumn returns the column attempts. Nearly every job needs one, so it avoids reflection.
func AttemptsColumn(attempts ...jobrecord.Attempt) string {
	if len(attempts) == 0 {
		return ""
	}
	const usualBytes = 256
	text := append(make([]byte, 0, usualBytes), '[')
	for i := range attempts {
		text = append(appendAttempt(text, &attempts[i]), ',')
	}
	text[len(text)-1] = ']'
	return string(text)
}

func appendAttempt(text []byte, a *jobrecord.Attempt) []byte {
	text = append(text, `{"number":`...)
	text = strconv.AppendInt(text, int64(a.Number), 10)
	text = appendText(text, `,"worker":`, a.Worker)
	text = appendTime(text, `,"started_at":`, a.StartedAt)
	if !a.FinishedAt.IsZero() {
		text = appendTime(text, `,"finished_at":`, a.FinishedAt)
	}
	if a.Outcome != "" {
		text = appendText(text, `,"outcome":`, string(a.Outcome))
	}
	if a.Error != "" {
		text = appendText(text, `,"error":`, a.Error)
	}
	text = append(text, `,"version":`...)
	text = strconv.AppendInt(text, int64(a.Version), 10)
	return append(text, '}')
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

// control is the column control. It has only the address for a job that was published once and never cancelled.
type control struct {
	Publishes []publish `json:"publishes,omitzero"`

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

// publish is one sending of a job id.
type publish struct {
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
