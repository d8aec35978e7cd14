package move

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/deadletter"
	"github.com/goconsumer/consumer/internal/engineapi/jobrun"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/ops/manage"
)

// deadMove is the part of a move that transfers dead letters.
type deadMove struct {
	*move
	source deadletter.Store
	sink   core.DeadSink
}

func (m *move) openDead(ctx context.Context) (*deadMove, error) {
	source, err := m.deps.Queues.DeadStore(ctx, m.from)
	if err != nil {
		return nil, err
	}
	store, err := m.deps.Queues.DeadStore(ctx, m.to)
	if err != nil {
		return nil, err
	}
	sink, ok := store.(core.DeadSink)
	if !ok {
		return nil, host.Errorf(errors.ErrUnsupported, "transport %s cannot import dead letters: use dlq replay --to=%s to run them there", m.to.Transport, m.to.Name)
	}
	return &deadMove{m, source, sink}, nil
}

// page stores a page of dead letters at the target and removes those that are confirmed.
func (m *deadMove) page(ctx context.Context, path *host.Path, page deadletter.Page) error {
	if m.room() == 0 {
		return deadletter.ErrEnough
	}
	own := manage.OwnDeadLetters(m.deps.Settings, m.from, deadletter.Filter{})
	var entries, confirmed []*deadletter.Entry
	var records []*core.DeadRecord
	for _, entry := range page.Entries() {
		if own.Match(entry) && len(entries) < m.room() {
			entries, records = append(entries, entry), append(records, m.record(entry))
		}
	}
	if len(entries) == 0 {
		return nil
	}
	jobs := make([]*host.ChangedJob, len(entries))
	for i, entry := range entries {
		job := cmp.Or(entry.Record.Job, &core.Job{ID: entry.ID})
		jobs[i] = &host.ChangedJob{Old: job, New: job}
	}
	err := path.Begin(ctx, jobs)
	if err != nil {
		return err
	}
	var failed error
	errs := m.sink.Store(ctx, records)
	for i, entry := range entries {
		if errs == nil || errs[i] == nil {
			confirmed = append(confirmed, entry)
			continue
		}
		jobs[i].Err = errs[i]
		if failed == nil {
			m.report.Incomplete = !errors.Is(errs[i], core.ErrDeadLettersFull)
			failed = fmt.Errorf("store dead letter %q at %s: %w", entry.ID, m.to.Name, errs[i])
		}
	}
	// The letters leave last, because a repeat finds the jobs by them.
	commitErr := path.Commit(ctx)
	_, err = page.Remove(ctx, confirmed)
	m.report.Dead += len(confirmed)
	m.progress()
	return errors.Join(failed, err, commitErr)
}

// record readdresses a dead letter to the target and keeps its time, reason and error.
func (m *deadMove) record(entry *deadletter.Entry) *core.DeadRecord {
	record := entry.Record
	if m.to.Decoder != nil {
		// The message is decoded, because only a job carries its headers to every kind of store.
		record = entry.For(m.to.Parser()).Record
	}
	record.Process = m.to.Name
	record.Queue = m.to.Queue
	record.Transport = m.to.Transport
	record.Source = "" // a position at the old broker, which the target might mistake for its own
	if record.At.IsZero() {
		record.At = time.Unix(0, 0)
	}
	switch {
	case record.Job != nil:
		record.Job = record.Job.As(m.to.Format)
	case record.Raw == nil:
		record.Raw = entry.Stored
		record.Reason = jobrun.ReasonMalformed
	}
	return &record
}
