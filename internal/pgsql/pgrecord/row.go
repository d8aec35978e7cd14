package pgrecord

import (
	"time"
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

// SetJob gives the row an envelope.
func (row *Row) SetJob(envelope []byte) { row.Job, row.ExactJob = readable(envelope) }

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
