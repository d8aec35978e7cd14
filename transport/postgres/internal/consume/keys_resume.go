package consume

import (
	"slices"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/pgsql"
	"github.com/goconsumer/consumer/internal/shared/keyqueue"
	"github.com/goconsumer/consumer/transport/postgres/internal/broker"
	"github.com/goconsumer/consumer/transport/postgres/internal/keytable"
)

var _ core.RetryHolder = (*Source)(nil)

// restingKey is a key with the job for which it rests.
type restingKey struct {
	id    keytable.ID
	jobID string
}

type heldRow = keyqueue.Held[restingKey]

// HeldRetries implements core.RetryHolder. After an error it returns none, and the keeper reports the outage.
func (s *Source) HeldRetries() (held []*core.Delivery) {
	if s.Keys == nil {
		return nil
	}
	err := broker.Read(s.fetching, s.db.Work, broker.Query(func(row pgsql.Row) error {
		var key restingKey
		var millis int64
		var body []byte
		err := row.Scan(&key.id, &key.jobID, &millis, &body)
		held = append(held, &core.Delivery{Body: body, Native: heldRow{Key: key, Blocks: time.Duration(millis) * time.Millisecond}})
		return err
	}, keytable.SelectHeld, s.Binding.Queue, s.Keys.heldOffset, keyqueue.HeldPage, broker.MaxBatchBytes))
	if err != nil {
		return nil
	}
	s.Keys.heldOffset = keyqueue.NextOffset(s.Keys.heldOffset, held)
	var abandoned []*core.Delivery
	for _, d := range held {
		if isAbandoned(d) {
			abandoned = append(abandoned, d)
		}
	}
	s.Expedite(abandoned)
	return slices.DeleteFunc(held, func(d *core.Delivery) bool { return slices.Contains(abandoned, d) })
}

// isAbandoned reports whether a key is blocked by a job that is gone. A worker without an ordering takes that
// job and leaves the key's row.
func isAbandoned(first *core.Delivery) bool {
	row := first.Native.(heldRow)
	isAnotherJob := row.Blocks > 0 && pgsql.Text(keyqueue.JobID(first.Body)) != row.Key.jobID
	return first.Body == nil || isAnotherJob
}

// Expedite implements core.RetryHolder. After an error the engine finds the same jobs again.
func (s *Source) Expedite(deliveries []*core.Delivery) {
	var statements []pgsql.Statement
	for _, d := range deliveries {
		key := d.Native.(heldRow).Key
		statements = append(statements, pgsql.Exec(keytable.ResumeKey, key.id, key.id, key.jobID))
	}
	if len(statements) > 0 && broker.Run(s.fetching, s.db.Work, statements...) == nil {
		s.group.watcher.announce(s.Binding.Queue)
	}
}
