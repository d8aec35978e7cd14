package pgrecord

import (
	"cmp"
	"encoding/json"
	"fmt"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/codec"
	"github.com/goconsumer/consumer/internal/pgsql"
	"github.com/goconsumer/consumer/internal/shared/jobrecord"
)

// Rows is a jobrecord.Source. It has the rows of each id in the order of their slots, as read with RecordColumns.
type Rows [][]Row

// Fill implements jobrecord.Source.
func (entries Rows) Fill(i int, n *jobrecord.Entry) error {
	for j := range entries[i] {
		row := &entries[i][j]
		if row.Slot != 0 { // The first record stays blank if somebody has deleted its row.
			n.Records = append(n.Records, &jobrecord.Edit{})
		}
		err := row.read(&n.Records[len(n.Records)-1].Record)
		if err != nil {
			return fmt.Errorf("%w: %w", codec.ErrUnreadable, err)
		}
	}
	return nil
}

func (row *Row) read(r *jobrecord.Record) error {
	var attempts []attempt
	if err := readJSON(row.Attempts, &attempts); err != nil {
		return fmt.Errorf("column attempts: %w", err)
	}
	var c control
	if err := readJSON(row.Control, &c); err != nil {
		return fmt.Errorf("column control: %w", err)
	}
	*r = jobrecord.Record{
		Summary: jobrecord.Summary{
			Seq: row.Seq, Process: pgsql.FromText(cmp.Or(c.ExactProcess, row.Process)), Type: pgsql.FromText(row.Type),
			State: jobrecord.State(row.State), Priority: core.Priority(row.Priority), Attempt: int(row.Attempt), MaxAttempts: int(row.MaxAttempts),
			Error: pgsql.FromText(row.Error), Reason: pgsql.FromText(row.Reason), Result: exactOr(row.ExactResult, row.Result), Cancelled: row.Cancelled,
			Progress: jobrecord.Progress{
				Done: row.ProgressDone, Total: row.ProgressTotal, Percent: int(row.ProgressPercent), Data: exactOr(c.ExactProgressData, row.ProgressData),
			},
			CreatedAt: stored(row.CreatedAt), UpdatedAt: stored(row.UpdatedAt), RunAt: stored(row.RunAt),
			StartedAt: stored(row.StartedAt), FailedAt: stored(row.FailedAt), FinishedAt: stored(row.FinishedAt),
		},
		Slot: int(row.Slot), Removed: row.Removed, HasPayload: row.HasPayload, MetaOmitted: !row.HasMeta, HasLogs: row.HasLogs,
		Revision: row.Revision, Step: int(row.Step), StepAt: stored(row.StepAt), Due: stored(row.DueAt),
		PublishedAs: pgsql.FromText(c.Origin), Publisher: pgsql.FromText(c.Publisher), Address: pgsql.FromText(c.Address),
		EarlierResult: exactOr(nil, pgsql.FromText(c.EarlierResult)), RemoveOnComplete: c.RemoveOnComplete, IsCopy: c.IsCopy, Reports: c.Reports,
		Floor: c.Floor, PrunedBelow: c.ForgottenBelow, CancelBelow: c.CancelBelow, Outstanding: c.Outstanding,
		MarkerUntil: stored(c.MarkerUntil), LockedUntil: stored(c.LockedUntil),
	}
	if r.State == "" { // The row is only a placeholder, and its number is that of a deleted record.
		r.Seq = 0
		r.Removed = false
	}
	for _, a := range attempts {
		a.Worker = pgsql.FromText(a.Worker)
		a.Error = pgsql.FromText(a.Error)
		r.Attempts = append(r.Attempts, jobrecord.Attempt(a))
	}
	if c.Publishes == nil {
		c.Publishes = []publish{onlyPublish(r)}
	}
	for _, p := range c.Publishes {
		r.Publishes = append(r.Publishes, jobrecord.Publish{
			Identity: jobrecord.Identity{Revision: p.Revision, Tag: p.Tag, Foreign: p.Foreign, Queue: pgsql.FromText(p.Queue)},
			Current:  p.Current, Finished: p.Finished, Cancelled: p.Cancelled, ForAll: p.ForAll, RunAt: stored(p.RunAt), Until: stored(p.Until),
			UniqueKey: pgsql.FromText(p.UniqueKey), UniqueIn: pgsql.FromText(p.UniqueIn), Step: p.Step, Owner: p.Owner, SeenAt: stored(p.SeenAt),
		})
	}
	return nil
}

func readJSON(column string, into any) error {
	if column == "" {
		return nil
	}
	return json.Unmarshal([]byte(column), into)
}

// exactOr returns nil if neither form has a value.
func exactOr(exact []byte, text string) json.RawMessage {
	if len(exact) > 0 || text == "" {
		return exact
	}
	return json.RawMessage(text)
}
