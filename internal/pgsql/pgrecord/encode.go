package pgrecord

import (
	"cmp"
	"encoding/json"
	"reflect"
	"time"

	"github.com/goconsumer/consumer/internal/pgsql"
	"github.com/goconsumer/consumer/internal/shared/jobrecord"
)

var epoch = time.Unix(0, 0).UTC()

// stored returns a time as a column or JSON has it. Only a Row uses the epoch for the zero time.
func stored(at time.Time) time.Time {
	if at.IsZero() || at.Equal(epoch) {
		return time.Time{}
	}
	return at.Truncate(time.Microsecond).UTC()
}

func orEpoch(at time.Time) time.Time { return cmp.Or(stored(at), epoch) }

// Entry is what the rows of one id have in common.
type Entry struct {
	ID        string
	Marker    []byte
	RecheckAt time.Time
}

// AppendRows adds a row without a job for each record of n. If n is nil, it adds a placeholder.
func (e Entry) AppendRows(rows []Row, n *jobrecord.Entry) []Row {
	first := len(rows)
	if n == nil {
		rows = append(rows, e.Placeholder(0))
	} else {
		rows = append(rows, e.rowOf(n.First()))
		for _, other := range n.Records[1:] {
			if other.Stored() {
				rows = append(rows, e.rowOf(&other.Record))
			}
		}
	}
	for i := first; i < len(rows); i++ {
		rows[i].Shared = len(rows) > first+1
	}
	rows[first].Marker = e.Marker
	rows[first].RecheckAt = orEpoch(e.RecheckAt)
	return rows
}

// Placeholder returns the row of a deleted record.
func (e Entry) Placeholder(slot int32) Row { return e.rowOf(&jobrecord.Record{Slot: int(slot)}) }

func (e Entry) rowOf(r *jobrecord.Record) Row {
	row := Row{
		ID: Name(e.ID), LongID: pgsql.Text(ifCut(e.ID)), RecheckAt: epoch,
		Slot: int32(r.Slot), Seq: r.Seq, Process: Name(r.Process), Type: Name(r.Type), State: string(r.State), Priority: int32(r.Priority),
		Attempt: int64(r.Attempt), MaxAttempts: int64(r.MaxAttempts), Error: pgsql.Text(r.Error), Reason: pgsql.Text(r.Reason),
		ProgressPercent: int32(r.Progress.Percent), ProgressDone: r.Progress.Done, ProgressTotal: r.Progress.Total,
		CreatedAt: orEpoch(r.CreatedAt), UpdatedAt: orEpoch(r.UpdatedAt), RunAt: orEpoch(r.RunAt),
		StartedAt: orEpoch(r.StartedAt), FailedAt: orEpoch(r.FailedAt), FinishedAt: orEpoch(r.FinishedAt),
		Cancelled: r.Cancelled, Removed: r.Removed || r.State == "", HasPayload: r.HasPayload, HasMeta: !r.MetaOmitted, HasLogs: r.HasLogs,
		Revision: r.Revision, Step: int64(r.Step), StepAt: orEpoch(r.StepAt), DueAt: orEpoch(r.Due), Attempts: AttemptsColumn(r.Attempts...),
	}
	c := controlOf(r)
	row.Result, row.ExactResult = readable(r.Result)
	row.ProgressData, c.ExactProgressData = readable(r.Progress.Data)
	row.Control = AddressColumn(r.Address)
	if !reflect.ValueOf(&c).Elem().IsZero() {
		c.Address = pgsql.Text(r.Address)
		text, _ := json.Marshal(c) // Only a year above 9999 would fail, and no delay is that long.
		row.Control = string(text)
	}
	return row
}

// controlOf leaves out the address.
func controlOf(r *jobrecord.Record) control {
	c := control{
		Origin: pgsql.Text(r.PublishedAs), Publisher: pgsql.Text(r.Publisher), EarlierResult: pgsql.Text(string(r.EarlierResult)),
		RemoveOnComplete: r.RemoveOnComplete, IsCopy: r.IsCopy, Reports: r.Reports,
		Floor: r.Floor, ForgottenBelow: r.PrunedBelow, CancelBelow: r.CancelBelow,
		MarkerUntil: stored(r.MarkerUntil), LockedUntil: stored(r.LockedUntil), ExactProcess: pgsql.Text(ifCut(r.Process)),
	}
	if len(r.Outstanding) > 0 {
		c.Outstanding = r.Outstanding
	}
	if len(r.Publishes) == 1 && publishOf(r.Publishes[0]) == onlyPublish(r) {
		return c
	}
	c.Publishes = make([]publish, len(r.Publishes))
	for i, p := range r.Publishes {
		c.Publishes[i] = publishOf(p)
	}
	return c
}

// publishOf keeps only the fields that are still in use.
func publishOf(p jobrecord.Publish) publish {
	kept := publish{Revision: p.Revision, Tag: p.Tag, Current: p.Current, Finished: p.Finished, Cancelled: p.Cancelled, ForAll: p.ForAll, Foreign: p.Foreign}
	if p.Foreign {
		kept.Queue = pgsql.Text(p.Queue)
		kept.Step = p.Step
		kept.Owner = p.Owner
		kept.SeenAt = stored(p.SeenAt)
	}
	if !p.Finished || p.Cancelled {
		kept.RunAt = stored(p.RunAt)
		kept.Until = stored(p.Until)
		kept.UniqueKey = pgsql.Text(p.UniqueKey)
		kept.UniqueIn = pgsql.Text(p.UniqueIn)
	}
	return kept
}

// onlyPublish returns the publish that the columns imply, so that most rows need no list.
func onlyPublish(r *jobrecord.Record) publish {
	if r.State.Finished() {
		return publish{Revision: r.Revision, Current: true, Finished: true}
	}
	return publish{Revision: r.Revision, Current: true, RunAt: stored(r.RunAt)}
}

// FirstRunControl returns the column control of a record that has one publish without a delay, and otherwise only its address.
func FirstRunControl(id jobrecord.Identity, address string, isFinished bool) string {
	if id.Tag == jobrecord.RevisionTag {
		return AddressColumn(address)
	}
	only := publish{Revision: id.Revision, Tag: id.Tag, Current: true, Finished: isFinished}
	text, _ := json.Marshal(control{Publishes: []publish{only}, Address: pgsql.Text(address)}) // It has no time.
	return string(text)
}
