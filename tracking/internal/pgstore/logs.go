package pgstore

import (
	"context"
	"time"

	"github.com/goconsumer/consumer/internal/pgsql"
	"github.com/goconsumer/consumer/tracking/internal/storage"
)

// logChanges are those of one write.
type logChanges struct {
	cleared, extended rowKeys

	// These have an element for each new line.
	records  []int32 // its place in extended, from 1
	numbers  []int32 // its place among the record's new lines, from 1
	times    []*time.Time
	attempts []int64
	texts    []string
}

func (c *logChanges) add(id string, slot int32, record *storage.Row) {
	switch {
	case isGone(record) && record.HasLogs:
		c.cleared.add(id, slot)
	case !isGone(record) && len(record.Logs) > 0:
		c.extended.add(id, slot)
		lines := record.Logs[max(len(record.Logs)-storage.MaxLogLines, 0):]
		for i := range lines {
			c.records, c.numbers = append(c.records, int32(len(c.extended.ids))), append(c.numbers, int32(i+1))
			c.times, c.attempts = append(c.times, orNull(&lines[i].Time)), append(c.attempts, int64(lines[i].Attempt))
			c.texts = append(c.texts, pgsql.Text(lines[i].Text))
		}
	}
}

const (
	// lastLines is a FROM item with the number of the last line in each of some logs, or 0.
	lastLines = `(SELECT k.id, k.slot, coalesce((SELECT line FROM {schema}.consumer_tracking_logs
			WHERE id = k.id AND slot = k.slot ORDER BY line DESC LIMIT 1), 0) AS line
		FROM unnest($1::text[], $2::int[]) k(id, slot)) last`

	// insertLines looks up the last lines once, before it adds any.
	insertLines = `INSERT INTO {schema}.consumer_tracking_logs (id, slot, line, logged_at, attempt, text)
		SELECT ($1::text[])[record], ($2::int[])[record], (ARRAY(SELECT line FROM ` + lastLines + `))[record] + number, logged_at, attempt, text
		FROM unnest($3::int[], $4::int[], $5::timestamptz[], $6::bigint[], $7::text[]) l(record, number, logged_at, attempt, text)
		WHERE ` + accepted

	// trimLogs keeps $3 lines. OFFSET 0 forces an index scan for each log.
	trimLogs = `DELETE FROM {schema}.consumer_tracking_logs WHERE ` + accepted + ` AND ctid = ANY (ARRAY(
		SELECT old.ctid FROM ` + lastLines + `, LATERAL (SELECT ctid FROM {schema}.consumer_tracking_logs
			WHERE id = last.id AND slot = last.slot AND line <= last.line - $3::bigint OFFSET 0) old))`

	selectLines = "SELECT logged_at, attempt, text FROM {schema}.consumer_tracking_logs WHERE id = $1 AND slot = $2 ORDER BY line"
)

func (c *logChanges) statements() (statements []pgsql.Statement) {
	if len(c.cleared.ids) > 0 {
		statements = append(statements, pgsql.Exec(trimLogs, c.cleared.ids, c.cleared.slots, int64(0)))
	}
	if len(c.extended.ids) > 0 {
		statements = append(statements,
			pgsql.Exec(insertLines, c.extended.ids, c.extended.slots, c.records, c.numbers, c.times, c.attempts, c.texts),
			pgsql.Exec(trimLogs, c.extended.ids, c.extended.slots, int64(storage.MaxLogLines)))
	}
	return statements
}

// Logs implements storage.Backend.
func (s *Store) Logs(ctx context.Context, key string) (lines []storage.LogLine, err error) {
	id := storage.IDOf(key)
	var at *time.Time
	var attempt int
	var text string
	err = pgsql.Run(ctx, s.db, eachRow(pgsql.Exec(selectLines, storedName(id), slotOf(id, key)), []any{&at, &attempt, &text}, func() {
		line := storage.LogLine{Attempt: attempt, Text: pgsql.FromText(text)}
		if at != nil {
			line.Time = at.UTC()
		}
		lines = append(lines, line)
	}))
	return lines, err
}
