package pgrecord

import (
	"cmp"
	"encoding/json"
	"fmt"
	"reflect"
	"time"

	"github.com/goconsumer/consumer/internal/pgsql"
)

// Row has the values of a record's columns. An empty text and the Unix epoch stand for NULL.
type Row struct {
	ID     string
	LongID string
	Slot   int32
	Seq    int64

	Process  string
	Type     string
	State    string
	Priority int32

	Attempt     int64
	MaxAttempts int64
	Attempts    string
	Error       string
	Reason      string

	Job         string
	ExactJob    []byte
	Result      string
	ExactResult []byte

	ProgressPercent int32
	ProgressDone    int64
	ProgressTotal   int64
	ProgressData    string

	CreatedAt  time.Time
	UpdatedAt  time.Time
	RunAt      time.Time
	StartedAt  time.Time
	FailedAt   time.Time
	FinishedAt time.Time

	Cancelled  bool
	Removed    bool
	HasPayload bool
	HasMeta    bool
	HasLogs    bool

	Revision int64
	Step     int64
	StepAt   time.Time
	DueAt    time.Time
	Control  string

	// These are about all rows of the id.
	Shared    bool
	Marker    []byte
	RecheckAt time.Time
}

var epoch = time.Unix(0, 0).UTC()

func orEpoch(at time.Time) time.Time {
	if at.IsZero() {
		return epoch
	}
	return at
}

// Entry is what the rows of one id have in common.
type Entry struct {
	ID        string
	Marker    []byte
	RecheckAt time.Time
}

// AppendRows adds a row without a job for each record. It changes the records.
func (e Entry) AppendRows(rows []Row, records []Record) []Row {
	for i := range records {
		row := records[i].row()
		row.ID = Name(e.ID)
		row.LongID = pgsql.Text(ifCut(e.ID))
		row.Shared = len(records) > 1
		row.RecheckAt = epoch
		if i == 0 {
			row.Marker = e.Marker
			row.RecheckAt = orEpoch(e.RecheckAt)
		}
		rows = append(rows, row)
	}
	return rows
}

// SetJob gives the row an envelope.
func (row *Row) SetJob(envelope []byte) { row.Job, row.ExactJob = readable(envelope) }

func (r *Record) row() Row {
	row := Row{
		Slot: int32(r.Slot), Seq: r.Seq, Process: Name(r.Process), Type: Name(r.Type), State: r.State, Priority: int32(r.Priority),
		Attempt: int64(r.Attempt), MaxAttempts: int64(r.MaxAttempts), Error: pgsql.Text(r.Error), Reason: pgsql.Text(r.Reason),
		ProgressPercent: int32(r.ProgressPercent), ProgressDone: r.ProgressDone, ProgressTotal: r.ProgressTotal,
		CreatedAt: orEpoch(r.CreatedAt), UpdatedAt: orEpoch(r.UpdatedAt), RunAt: orEpoch(r.RunAt),
		StartedAt: orEpoch(r.StartedAt), FailedAt: orEpoch(r.FailedAt), FinishedAt: orEpoch(r.FinishedAt),
		Cancelled: r.Cancelled, Removed: r.Removed || r.State == "", HasPayload: r.HasPayload, HasMeta: !r.MetaOmitted, HasLogs: r.HasLogs,
		Revision: r.Revision, Step: int64(r.Step), StepAt: orEpoch(r.StepAt), DueAt: orEpoch(r.Due),
	}
	row.Result, row.ExactResult = readable([]byte(r.Result))
	row.ProgressData, r.ExactProgressData = readable([]byte(r.ProgressData))
	r.ExactProcess = ifCut(r.Process)
	row.Control = AddressColumn(r.Address)
	r.convertTexts(pgsql.Text)
	if len(r.Attempts) > 0 {
		row.Attempts = encode(r.Attempts)
	}
	if len(r.Publishes) == 1 && r.Publishes[0] == r.onlyPublish() {
		r.Publishes = nil
	} else if r.Publishes == nil {
		r.Publishes = []Publish{}
	}
	address := r.Address
	r.Address = ""
	if !reflect.ValueOf(&r.Control).Elem().IsZero() {
		r.Address = address
		row.Control = encode(&r.Control)
	}
	return row
}

func encode(value any) string {
	text, _ := json.Marshal(value) // Only a year above 9999 would fail, and no delay is that long.
	return string(text)
}

// RecordColumns are the columns that Row.Targets takes.
const RecordColumns = `slot, seq, process, type, state, priority, attempt, max_attempts,
	coalesce(attempts::text, ''), coalesce(error, ''), coalesce(reason, ''), coalesce(result::text, ''), exact_result,
	progress_percent, progress_done, progress_total, coalesce(progress_data::text, ''),
	coalesce(created_at, 'epoch'), coalesce(updated_at, 'epoch'), coalesce(run_at, 'epoch'),
	coalesce(started_at, 'epoch'), coalesce(failed_at, 'epoch'), coalesce(finished_at, 'epoch'),
	cancelled, removed, has_payload, has_meta, has_logs,
	revision, step, coalesce(step_at, 'epoch'), coalesce(due_at, 'epoch'), coalesce(control::text, '')`

// Targets returns the arguments of Scan for RecordColumns.
func (row *Row) Targets() []any {
	return []any{
		&row.Slot, &row.Seq, &row.Process, &row.Type, &row.State, &row.Priority, &row.Attempt, &row.MaxAttempts,
		&row.Attempts, &row.Error, &row.Reason, &row.Result, &row.ExactResult,
		&row.ProgressPercent, &row.ProgressDone, &row.ProgressTotal, &row.ProgressData,
		&row.CreatedAt, &row.UpdatedAt, &row.RunAt, &row.StartedAt, &row.FailedAt, &row.FinishedAt,
		&row.Cancelled, &row.Removed, &row.HasPayload, &row.HasMeta, &row.HasLogs,
		&row.Revision, &row.Step, &row.StepAt, &row.DueAt, &row.Control,
	}
}

// Record returns the record of a row that was read with RecordColumns. It is only good for Join, for
// which the epoch is the zero time.
func (row *Row) Record() (Record, error) {
	r := Record{
		Slot: int(row.Slot), Seq: row.Seq, Process: pgsql.FromText(row.Process), Type: pgsql.FromText(row.Type), State: row.State,
		Priority: int(row.Priority), Attempt: int(row.Attempt), MaxAttempts: int(row.MaxAttempts),
		Error: pgsql.FromText(row.Error), Reason: pgsql.FromText(row.Reason), Result: cmp.Or(string(row.ExactResult), row.Result),
		ProgressPercent: int(row.ProgressPercent), ProgressDone: row.ProgressDone, ProgressTotal: row.ProgressTotal,
		CreatedAt: row.CreatedAt, UpdatedAt: row.UpdatedAt, RunAt: row.RunAt,
		StartedAt: row.StartedAt, FailedAt: row.FailedAt, FinishedAt: row.FinishedAt,
		Cancelled: row.Cancelled, Removed: row.Removed && row.State != "", HasPayload: row.HasPayload, MetaOmitted: !row.HasMeta, HasLogs: row.HasLogs,
		Revision: row.Revision, Step: int(row.Step), StepAt: row.StepAt, Due: row.DueAt,
	}
	if row.Attempts != "" || row.Control != "" {
		err := row.decodeJSON(&r)
		if err != nil {
			return Record{}, err
		}
	}
	if r.State == "" { // The row is only a placeholder, and its number is that of a deleted record.
		r.Seq = 0
	}
	r.Process = cmp.Or(r.ExactProcess, r.Process)
	r.ProgressData = cmp.Or(string(r.ExactProgressData), row.ProgressData)
	if r.Publishes == nil {
		r.Publishes = []Publish{r.onlyPublish()}
	}
	return r, nil
}

func (row *Row) decodeJSON(r *Record) error {
	var attempts []Attempt
	err := json.Unmarshal([]byte(cmp.Or(row.Attempts, "null")), &attempts)
	if err != nil {
		return fmt.Errorf("column attempts: %w", err)
	}
	var control Control
	err = json.Unmarshal([]byte(cmp.Or(row.Control, "null")), &control)
	if err != nil {
		return fmt.Errorf("column control: %w", err)
	}
	r.Attempts = attempts
	r.Control = control
	r.convertTexts(pgsql.FromText)
	return nil
}
