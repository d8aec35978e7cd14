package pgstore

import (
	_ "embed"
	"encoding/json"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/pgsql"
	"github.com/goconsumer/consumer/internal/pgsql/pgrecord"
	"github.com/goconsumer/consumer/internal/recordstore"
)

// CarriedTo returns the records that travel with messages if their store is on this very pool, and otherwise nil.
func CarriedTo(db pgsql.DB, msgs []core.Message) recordstore.Carried {
	records := recordstore.CarriedBy(msgs)
	if records == nil {
		return nil
	}
	store, isPostgres := records.Store().(*Store)
	if !isPostgres || store.db != db {
		return nil
	}
	return records
}

// Insert returns the statements that store the records of messages in a publisher's transaction. The driver limits their
// wait for locks, and calls committed after it has committed them.
func Insert(records recordstore.Carried, msgs []core.Message) (statements []pgsql.Statement, committed func()) {
	changes := records.Changes(msgs)
	if len(changes) == 0 {
		return nil, func() {}
	}
	statements, conflicts := statementsFor(changes, make([]version, len(changes)))
	return statements, func() {
		for i := range changes {
			records.Mark(changes[i].ID, recordstore.StoredWithJob)
		}
		for _, id := range conflicts() {
			records.Mark(id, recordstore.NotStored)
		}
	}
}

//go:embed sql/insert_one.sql
var insertOneSQL string

// insertOne is statementsFor for the first publish of one id.
func insertOne(change *recordstore.Change) (statements []pgsql.Statement, conflicts func() []string) {
	rows := appendRows(nil, change)
	r := newRecordOf(&rows[0])
	insert := pgsql.Exec(insertOneSQL, r.ID, r.LongID, r.Process, r.Type, r.State, r.Priority, r.Attempt, r.MaxAttempts, r.Job, r.ExactJob,
		r.HasPayload, r.HasMeta, r.CreatedAt, r.UpdatedAt, r.RunAt, r.DueAt, r.RecheckAt, r.Revision, r.Control, encodeEvents(change.Rows))
	insert.Affected = new(int64)
	conflicts = func() []string {
		if *insert.Affected > 0 {
			return nil
		}
		return []string{change.ID}
	}
	return []pgsql.Statement{insert}, conflicts
}

// newRecord is an element of the argument of consumer_add_records. It has what a publish can set.
type newRecord struct {
	ID          string     `json:"id"`
	LongID      string     `json:"long_id,omitempty"`
	Process     string     `json:"process"`
	Type        string     `json:"type"`
	State       string     `json:"state"`
	Priority    int32      `json:"priority"`
	Attempt     int64      `json:"attempt"`
	MaxAttempts int64      `json:"max_attempts"`
	Job         string     `json:"job"`
	ExactJob    []byte     `json:"exact_job"`
	HasPayload  bool       `json:"has_payload"`
	HasMeta     bool       `json:"has_meta"`
	CreatedAt   time.Time  `json:"created_at"`
	UpdatedAt   time.Time  `json:"updated_at"`
	RunAt       *time.Time `json:"run_at"`
	DueAt       time.Time  `json:"due_at"`
	// RecheckAt is the time at which a host next looks at the rows of the id. Its column is sweep_at.
	RecheckAt *time.Time `json:"sweep_at"`
	Revision  int64      `json:"revision"`
	Control   string     `json:"control,omitempty"`
	Events    []byte     `json:"events"`
}

// InsertJSON is Insert for an application's transaction. It returns the argument of the SQL function consumer_add_records, or nil.
func InsertJSON(changes []recordstore.Change) []byte {
	if len(changes) == 0 {
		return nil
	}
	records := make([]newRecord, len(changes))
	for i := range changes {
		rows := appendRows(nil, &changes[i])
		records[i] = newRecordOf(&rows[0])
		records[i].Events = encodeEvents(changes[i].Rows)
	}
	encoded, _ := json.Marshal(records) // Without them, a review records the jobs.
	return encoded
}

func newRecordOf(row *pgrecord.Row) newRecord {
	unlessEpoch := func(at time.Time) *time.Time {
		if at.Unix() == 0 {
			return nil
		}
		return &at
	}
	return newRecord{
		ID: row.ID, LongID: row.LongID, Process: row.Process, Type: row.Type, State: row.State, Priority: row.Priority,
		Attempt: row.Attempt, MaxAttempts: row.MaxAttempts, Job: row.Job, ExactJob: row.ExactJob, HasPayload: row.HasPayload, HasMeta: row.HasMeta,
		CreatedAt: row.CreatedAt, UpdatedAt: row.UpdatedAt, RunAt: unlessEpoch(row.RunAt), DueAt: row.DueAt, RecheckAt: unlessEpoch(row.RecheckAt),
		Revision: row.Revision, Control: row.Control,
	}
}
