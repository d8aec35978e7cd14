package pgrecord

import (
	"slices"

	"github.com/goconsumer/consumer/internal/base/codec"
)

// The layouts in this file are those of tracking/layout.go. A test of that package compares them.

// Split returns the records of an entry. The first has slot 0, and no state if it is only a placeholder.
func Split(entry string) ([]Record, error) {
	records := make([]Record, 1)
	err := codec.Decode(entry, &records, entryLayout)
	return records, err
}

// Join is the reverse of Split.
func Join(records []Record) string {
	const usualBytes = 160
	return string(codec.Encode(make([]byte, 0, usualBytes), &records, entryLayout))
}

func entryLayout(c *codec.Codec, records *[]Record) {
	first := &(*records)[0]
	others := (*records)[1:]
	baseLayout(c, first)
	extensionLayout(c, first)
	codec.Items(c, &others, func(c *codec.Codec, r *Record) {
		codec.Ints(c, &r.Slot)
		baseLayout(c, r)
		extensionLayout(c, r)
	})
	if c.Reading() {
		*records = append(*records, others...)
	}
	hasPublisher := slices.ContainsFunc(*records, func(r Record) bool { return r.Publisher != "" })
	hasAddress := slices.ContainsFunc(*records, func(r Record) bool { return r.Address != "" })
	if !c.Continues(hasPublisher || hasAddress) {
		return
	}
	for i := range *records {
		codec.Texts(c, &(*records)[i].Publisher)
	}
	if !c.Continues(hasAddress) {
		return
	}
	for i := range *records {
		codec.Texts(c, &(*records)[i].Address)
	}
}

func baseLayout(c *codec.Codec, r *Record) {
	codec.Ints(c, &r.Seq, &r.Revision, &r.ProgressDone, &r.ProgressTotal)
	codec.Ints(c, &r.Attempt, &r.MaxAttempts, &r.ProgressPercent, &r.Step, &r.Priority)
	codec.Texts(c, &r.Process, &r.Type, &r.State, &r.Error, &r.Reason)
	codec.Texts(c, &r.Result, &r.ProgressData, &r.EarlierResult)
	codec.Times(c, &r.CreatedAt, &r.UpdatedAt, &r.RunAt, &r.StartedAt, &r.FailedAt, &r.FinishedAt)
	codec.Times(c, &r.StepAt, &r.Due, &r.MarkerUntil, &r.LockedUntil)
	codec.Flags(c, &r.Cancelled, &r.Removed, &r.RemoveOnComplete, &r.HasPayload, &r.HasLogs, &r.MetaOmitted, &r.IsCopy)
	codec.Ints(c, &r.CancelBelow, &r.Reports)
	codec.Items(c, &r.Outstanding, func(c *codec.Codec, revision *int64) { codec.Ints(c, revision) })
	codec.Items(c, &r.Attempts, func(c *codec.Codec, a *Attempt) {
		codec.Ints(c, &a.Number, &a.Version)
		codec.Texts(c, &a.Worker, &a.Outcome, &a.Error)
		codec.Times(c, &a.StartedAt, &a.FinishedAt)
	})
}

func extensionLayout(c *codec.Codec, r *Record) {
	codec.Texts(c, &r.Origin)
	codec.Ints(c, &r.Floor, &r.ForgottenBelow)
	codec.Items(c, &r.Publishes, func(c *codec.Codec, p *Publish) {
		offset := p.Revision - r.Revision
		codec.Flags(c, &p.Current, &p.Finished, &p.Cancelled, &p.Foreign, &p.ForAll)
		codec.Ints(c, &offset, &p.Tag)
		p.Revision = r.Revision + offset
		if p.Foreign {
			codec.Texts(c, &p.Queue)
			codec.Ints(c, &p.Step)
			codec.Ints(c, &p.Owner)
			codec.Times(c, &p.SeenAt)
		}
		if !p.Finished || p.Cancelled {
			codec.Times(c, &p.RunAt, &p.Until)
			codec.Texts(c, &p.UniqueKey, &p.UniqueIn)
		}
	})
}
