package move

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"
	"unicode/utf8"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/transport"
)

// decode returns the job that the source process would run. A message that it cannot read is left for
// the target to decode. If that has no decoder either, the job is nil.
func (m *move) decode(ctx context.Context, stored transport.StoredJob) (*core.Job, error) {
	delivery := stored.Delivery()
	job, err := m.from.Parser().Parse(ctx, delivery)
	switch {
	case errors.Is(err, core.ErrDecodeLater):
		return nil, fmt.Errorf("read a message of %s: %w", m.from.Name, err)
	case job == nil && m.to.Decoder != nil:
		origin := delivery.Origin()
		origin.Route = cmp.Or(origin.Route, m.from.Queue)
		return core.Undecoded(origin, stored.ID), nil
	case job != nil && stored.Attempt > 0:
		job.Attempt = stored.Attempt
	}
	return job, nil
}

// message prepares a job for the target. The body changes only if the job would otherwise lose its
// type, id, key, origin or checkpoint. A malformed body, whose job is nil, is moved as it is.
func (m *move) message(stored transport.StoredJob, job *core.Job) core.Message {
	message := core.Message{Body: stored.Body, ID: stored.ID, Key: stored.Key, Delay: delayUntil(stored.Due)}
	if job == nil {
		return message
	}
	asStored, err := m.from.Format.Decode(stored.Body)
	changed := err != nil || asStored.ID == "" || job.Origin() != nil || asStored.Checkpoint().Saves != job.Checkpoint().Saves
	key := stored.Key
	if key == "" && m.to.OrderBy == "" { // The target would not find the key that the source takes from the payload.
		key = job.KeyBy(m.from.OrderBy)
	}
	if key != "" && job.OrderingKey() == "" && utf8.ValidString(key) {
		changed = job.Meta.Set("partitionKey", key) == nil || changed
	}
	if changed || m.from.Format != m.to.Format {
		message.Body = job.As(m.to.Format).Append(nil)
	}
	if job.Origin() != nil && job.Meta.Get("dueAt") != nil {
		// The broker does not know a due time inside another program's message, such as Celery's eta.
		due, _ := job.DueAt()
		message.Delay = max(message.Delay, delayUntil(due))
	}
	message.ID = job.ID
	message.Type = job.Type
	message.Key = cmp.Or(stored.Key, job.OrderingKey())
	message.Priority, _ = job.Meta.Priority()
	return message
}

func delayUntil(due time.Time) time.Duration {
	wait := time.Until(due)
	if wait <= 0 {
		return 0
	}
	return wait + time.Millisecond // brokers round to milliseconds
}
