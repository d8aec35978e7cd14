package track

import (
	"encoding/json"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/rawjson"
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
