package pgstore

import (
	"context"
	"time"

	"github.com/goconsumer/consumer/internal/pgsql"
	"github.com/goconsumer/consumer/internal/pgsql/pgrecord"
	"github.com/goconsumer/consumer/internal/recordstore"
	"github.com/goconsumer/consumer/internal/shared/jobrecord"
)

// logChanges are those of one write.
type logChanges struct {
	cleared, extended rowKeys

	// These have an element for each new line.

	// records has the position of the line's record in extended, counted from 1.
	records []int32
	// numbers has the position of the line among its record's new lines, counted from 1.
	numbers  []int32
	times    []*time.Time
	attempts []int64
	texts    []string
}

func (c *logChanges) add(entry int32, id string, record *recordstore.Row) {
	if isGone(record) && record.HasLogs {
		c.cleared.add(entry, id, slotOf(record.Key))
	}
	if isGone(record) || len(record.Logs) == 0 {
		return
	}
	c.extended.add(entry, id, slotOf(record.Key))
	for i, line := range record.Logs[max(len(record.Logs)-recordstore.MaxLogLines, 0):] {
		c.records = append(c.records, int32(len(c.extended.ids)))
		c.numbers = append(c.numbers, int32(i+1))
		c.times = append(c.times, orNull(line.Time))
		c.attempts = append(c.attempts, int64(line.Attempt))
		c.texts = append(c.texts, pgsql.Text(line.Text))
	}
}

func orNull(at time.Time) *time.Time {
	if at.IsZero() {
		return nil
	}
	return &at
}

const (
	// lastLines has the number of the last line in each of some logs, or 0.
	lastLines = `WITH last AS MATERIALIZED (SELECT k.*, coalesce((SELECT line FROM {schema}.consumer_tracking_logs
		WHERE id = k.id AND slot = k.slot ORDER BY line DESC LIMIT 1), 0) AS line FROM ` + acceptedKeys + `) `

	insertLines = lastLines + `INSERT INTO {schema}.consumer_tracking_logs (id, slot, line, logged_at, attempt, text)
		SELECT id, slot, line + number, logged_at, attempt, text
		FROM unnest($4::int[], $5::int[], $6::timestamptz[], $7::bigint[], $8::text[]) added (n, number, logged_at, attempt, text) JOIN last USING (n)`

	// trimLogs keeps $4 lines. OFFSET 0 forces an index scan for each log.
	trimLogs = lastLines + `DELETE FROM {schema}.consumer_tracking_logs WHERE ctid = ANY (ARRAY(
		SELECT old.ctid FROM last, LATERAL (SELECT ctid FROM {schema}.consumer_tracking_logs
			WHERE id = last.id AND slot = last.slot AND line <= last.line - $4::bigint OFFSET 0) old))`

	selectLines = "SELECT logged_at, attempt, text FROM {schema}.consumer_tracking_logs WHERE id = $1 AND slot = $2 ORDER BY line"
)

func (c *logChanges) statements() (statements []pgsql.Statement) {
	if !c.cleared.isEmpty() {
		statements = append(statements, c.cleared.statement(trimLogs, int64(0)))
	}
	if !c.extended.isEmpty() {
		statements = append(statements,
			c.extended.statement(insertLines, c.records, c.numbers, c.times, c.attempts, c.texts),
			c.extended.statement(trimLogs, int64(recordstore.MaxLogLines)))
	}
	return statements
}

// Logs implements recordstore.Backend.
func (s *Store) Logs(ctx context.Context, key string) (lines []jobrecord.LogLine, err error) {
	id := jobrecord.IDOf(key)
	var at *time.Time
	var attempt int
	var text string
	err = pgsql.Run(ctx, s.db, eachRow(pgsql.Exec(selectLines, pgrecord.Name(id), slotOf(key)), []any{&at, &attempt, &text}, func() {
		line := jobrecord.LogLine{Attempt: attempt, Text: pgsql.FromText(text)}
		if at != nil {
			line.Time = at.UTC()
		}
		lines = append(lines, line)
	}))
	return lines, err
}
