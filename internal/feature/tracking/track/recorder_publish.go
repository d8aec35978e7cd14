package track

import (
	"bytes"
	"context"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/recordstore"
	"github.com/goconsumer/consumer/internal/shared/duplicate"
	"github.com/goconsumer/consumer/internal/shared/jobrecord"
)

// publish records jobs before their publish returns. The records of new ids may travel with their jobs; see
// publishRecords. The others follow the broker's confirmation.
func (h *hooks) publish(next core.PublishFunc) core.PublishFunc {
	rec := h.recorder
	return func(ctx context.Context, jobs []core.Outgoing) []error {
		rec.background.keepAwake()
		records := newPublishRecords(h, jobs)
		rec.publishing.Add(1)
		defer rec.publishing.Add(-1)
		var errs []error
		if rec.health.isUp() && !rec.space.full.Load() {
			errs = records.sendWith(ctx, next)
		} else {
			errs = next(ctx, jobs)
		}
		var updates []*update
		for i, out := range jobs {
			hasFailed := errs != nil && errs[i] != nil
			switch {
			case records.results[i] == recordstore.StoredWithoutJob:
				updates = append(updates, rec.queuePublish(ctx, h.site, out, jobrecord.PublishRefused))
			case hasFailed || records.results[i] == recordstore.StoredWithJob || out.Job.Type == core.TypeUndecoded:
				// The worker of an undecoded job gives it an id, and records it.
				continue
			case rec.space.full.Load(): // Its worker records it.
				rec.health.dropped.Add(1)
			default:
				updates = append(updates, rec.queuePublish(ctx, h.site, out, jobrecord.PublishConfirmed))
			}
		}
		if records.carriedBytes > 0 {
			rec.space.wrote.Store(true)
			rec.space.use(ctx, records.carriedBytes)
		}
		if len(updates) > 0 && rec.buffer.flushIfHealthy(ctx) {
			h.freeRepeatedKeys(ctx, updates)
		}
		return errs
	}
}

// freeRepeatedKeys frees the unique keys that repeats of cancelled publishes have taken again.
func (h *hooks) freeRepeatedKeys(ctx context.Context, updates []*update) {
	for _, u := range updates {
		key := jobrecord.UniqueKey{Process: h.process, Key: duplicate.TypedUniqueKey(u.Job)}
		if !u.FoundCancelled || key.Key == "" {
			continue
		}
		job := &jobrecord.Cancellation{Process: h.process, ID: u.Job.ID, Keys: []jobrecord.UniqueKey{key}}
		h.recorder.host.Release(ctx, []*jobrecord.Cancellation{job})
		if job.KeyErr != nil {
			h.recorder.options.Logger.Warn("unique.not_freed", "jobId", job.ID, "error", job.KeyErr.Error())
		}
	}
}

// Published records a job that reached a queue without passing the Extension, such as a
// replayed dead letter. Flush waits for the record.
func (rec *Recorder) Published(ctx context.Context, process string, out core.Outgoing) {
	rec.background.keepAwake()
	rec.queuePublish(ctx, rec.siteOf(process), out, jobrecord.PublishConfirmed)
}

// publishUpdate shares the payload with out.
func (rec *Recorder) publishUpdate(at site, out core.Outgoing) jobrecord.Update {
	job := *out.Job
	u := jobrecord.Update{Subject: rec.subjectOf(at, &job), At: time.Now()}
	if out.Delay > 0 {
		u.RunAt = u.At.Add(out.Delay)
	}
	return u
}

func (rec *Recorder) queuePublish(ctx context.Context, at site, out core.Outgoing, status jobrecord.PublishStatus) *update {
	u := &update{Update: rec.publishUpdate(at, out)}
	u.Status = status
	u.Job.Payload = bytes.Clone(u.Job.Payload) // the caller may reuse its buffer
	rec.buffer.awaitRoom(ctx)
	rec.buffer.add(u)
	return u
}
