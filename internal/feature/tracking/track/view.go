package track

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/rawjson"
	"github.com/goconsumer/consumer/internal/base/slicex"
	"github.com/goconsumer/consumer/internal/shared/jobmeta"
	"github.com/goconsumer/consumer/internal/shared/jobrecord"
	"github.com/goconsumer/consumer/tracking"
)

// summaryOf returns the public view of a record, without what its envelope has.
func summaryOf(r *jobrecord.Record) tracking.Job {
	job := tracking.Job{
		ID: r.ID, Seq: r.Seq, Process: r.Process, Type: r.Type, State: tracking.State(r.State), Priority: r.Priority,
		Result: r.Result, Progress: tracking.JobProgress(r.Progress), Attempt: r.Attempt, MaxAttempts: r.MaxAttempts,
		Error: r.Error, Reason: r.Reason, Cancelled: r.Cancelled, Attempts: make([]tracking.Attempt, len(r.Attempts)),
		CreatedAt: r.CreatedAt, UpdatedAt: r.UpdatedAt, RunAt: r.RunAt, StartedAt: r.StartedAt, FailedAt: r.FailedAt, FinishedAt: r.FinishedAt,
	}
	for i, a := range r.Attempts {
		job.Attempts[i] = tracking.Attempt{Number: a.Number, Worker: a.Worker, StartedAt: a.StartedAt, FinishedAt: a.FinishedAt, Outcome: a.Outcome, Error: a.Error}
	}
	return job
}

// jobOf returns the public view of a loaded record.
func jobOf(r *jobrecord.Record) tracking.Job {
	job := summaryOf(r)
	job.Address = r.Address
	if envelope, err := core.Decode(r.Envelope); err == nil {
		if p := r.Current(); p != nil && p.Tag == jobrecord.RevisionTag && envelope.Meta.Get(jobrecord.RevisionKey) == nil {
			jobrecord.SetRevision(envelope, r.Revision)
		}
		job.Meta = encodable(envelope.Meta.JSON())
		if r.HasPayload {
			job.Payload = encodable(envelope.Payload)
		}
		if r.State != jobrecord.StateComplete {
			job.Checkpoint = encodable(envelope.Checkpoint().Value)
		}
		if envelope.Origin() != nil {
			job.Origin = encodable(rawjson.MemberMap(r.Envelope)["origin"])
		}
	}
	if r.Publisher != "" && (job.Meta == nil || r.MetaOmitted) {
		var meta core.Meta
		_ = meta.Set(jobmeta.PublishedBy, r.Publisher) // A string always encodes.
		job.Meta = meta.JSON()
	}
	return job
}

// encodable returns nil for JSON that is nested too deeply for encoding/json. One such job
// would otherwise break every listing that includes it.
func encodable(raw json.RawMessage) json.RawMessage {
	const maxDepth = 10_000
	if len(raw) > 2*maxDepth && !json.Valid(raw) {
		return nil
	}
	return raw
}

// jobFrom returns the envelope of the publish that r shows. loaded is the same record as it was read later, or nil if it
// is gone. The error is ErrWrongState if a later publish has replaced the envelope meanwhile.
func jobFrom(r, loaded *jobrecord.Record) (*core.Job, error) {
	if loaded == nil {
		return nil, notFound(r.ID)
	}
	if want, got := r.Current(), loaded.Current(); want == nil || got == nil || !want.Matches(&got.Identity) {
		return nil, publishedAgain(r.ID)
	}
	job, err := core.Decode(loaded.Envelope)
	if err != nil {
		return nil, fmt.Errorf("read stored job %q: %w", r.ID, err)
	}
	return job, nil
}

func newest(records []*jobrecord.Edit) *jobrecord.Edit {
	return slices.MaxFunc(records, func(a, b *jobrecord.Edit) int { return cmp.Compare(a.Revision, b.Revision) })
}

// onlyRecord returns the record that a request means. One process has several only after a move, or for CloudEvents.
func onlyRecord(n *jobrecord.Entry, records []*jobrecord.Edit) (*jobrecord.Edit, error) {
	processes := distinct(slicex.Map(records, func(e *jobrecord.Edit) string { return e.Process }))
	switch len(processes) {
	case 0:
		return nil, notFound(n.ID)
	case 1:
		return newest(records), nil
	}
	err := fmt.Errorf("%w: job %q is in %s; name the process", tracking.ErrAmbiguous, n.ID, strings.Join(processes, " and "))
	if areOfOneEvent(records) {
		return nil, subscribersError{err, processes}
	}
	return nil, err
}
