package outbox

import (
	"context"
	"database/sql"
	"fmt"
	"time"

	"github.com/goconsumer/consumer/internal/sqldb"
)

// maxProcesses is the most names that one poll returns.
const maxProcesses = 1000

// queries are the statements that differ between dialects. Times are Unix microseconds on
// the database's clock.
type queries struct {
	processes string // names that have rows, found without reading every row
	prepare   string // runs before batch; may be empty
	batch     string // id, job, delay_ms, creation time, current time; %s is a further condition
	ids       string // the lowest ids of a process
	backlog   string // process, rows, age of the oldest in seconds
	age       string // the seconds since the time in column %s
}

func queriesFor(dialect sqldb.Dialect) queries {
	if dialect == sqldb.MySQL {
		return queries{
			processes: `SELECT DISTINCT process AS name FROM consumer_outbox LIMIT ?`,
			age:       `timestampdiff(MICROSECOND, %s, utc_timestamp(6)) / 1e6`,
			batch: `SELECT id, job, delay_ms, coalesce(timestampdiff(MICROSECOND, '1970-01-01', created_at), 0),
				timestampdiff(MICROSECOND, '1970-01-01', utc_timestamp(6))
				FROM consumer_outbox FORCE INDEX (consumer_outbox_process) WHERE process = ? %s ORDER BY id LIMIT ?`,
			ids: `SELECT id FROM consumer_outbox FORCE INDEX (consumer_outbox_process) WHERE process = ? ORDER BY id LIMIT ?`,
			backlog: `SELECT process, count(*), coalesce(timestampdiff(MICROSECOND, min(created_at), utc_timestamp(6)), 0) / 1e6
				FROM consumer_outbox GROUP BY process`,
		}
	}
	return queries{
		processes: `WITH RECURSIVE found(name) AS (
				SELECT min(process) FROM consumer_outbox
				UNION ALL
				SELECT (SELECT min(process) FROM consumer_outbox WHERE process > name) FROM found WHERE name IS NOT NULL)
			SELECT name FROM found WHERE name IS NOT NULL LIMIT ?`,
		// The table is usually empty when it is analyzed. A plan made for that would read
		// and sort a whole backlog for every batch.
		prepare: `SELECT set_config('enable_seqscan', 'off', true), set_config('enable_bitmapscan', 'off', true)`,
		batch: `SELECT id, job, delay_ms, (date_part('epoch', created_at) * 1e6)::bigint,
			(date_part('epoch', statement_timestamp()) * 1e6)::bigint
			FROM consumer_outbox WHERE process = ? %s ORDER BY id LIMIT ?`,
		age:     `date_part('epoch', now() - %s)`,
		ids:     `SELECT id FROM consumer_outbox WHERE process = ? ORDER BY id LIMIT ?`,
		backlog: `SELECT process, count(*), date_part('epoch', now() - min(created_at)) FROM consumer_outbox GROUP BY process`,
	}
}

// ages selects each process with the age of its next row.
func (q queries) ages() string {
	return `SELECT name, (SELECT ` + fmt.Sprintf(q.age, "created_at") + ` FROM consumer_outbox WHERE process = name ORDER BY id LIMIT 1)
		FROM (` + q.processes + `) pending`
}

// rejections counts the rejected rows of each process up to an age.
func (q queries) rejections() string {
	return `SELECT process, count(*) FROM (SELECT process, rejected_at FROM consumer_outbox_rejected ORDER BY id DESC LIMIT 1000) latest
		WHERE ` + fmt.Sprintf(q.age, "rejected_at") + ` < ? GROUP BY process`
}

// pendingProcesses lists the processes that may have committed rows.
func (r *Relay) pendingProcesses(ctx context.Context) (names []string, err error) {
	ctx, cancel := context.WithTimeout(ctx, queryTimeout)
	defer cancel()
	if r.glancer.isStillEmpty(ctx) {
		return nil, nil
	}
	if !r.verified {
		if err := r.db.Verify(ctx, outboxAccess); err != nil {
			return nil, err
		}
		r.verified = true
	}
	// Read would not notice a switchover: the old server just shows no new rows.
	err = r.db.Write(ctx, func(tx *sqldb.Tx) (err error) {
		names, err = sqldb.Column[string](ctx, tx, r.queries.processes, maxProcesses)
		if err != nil {
			return err
		}
		return r.glancer.learn(ctx, tx)
	})
	if err == nil && len(names) == 0 {
		r.glancer.allow(r.opts.PollInterval)
	}
	if len(names) == maxProcesses { // unknown names must not hide the known ones
		names = append(names, r.target.Processes()...)
	}
	return names, err
}

// read returns the oldest rows that meet a condition. full reports that a limit ended the batch.
func (d *drain) read(ctx context.Context, tx *sqldb.Tx, condition string) (batch []*row, full bool, err error) {
	size := 0
	var id, delay, created, now int64
	var body []byte
	err = tx.Each(ctx, fmt.Sprintf(d.queries.batch, condition), []any{d.process, d.limit}, func(rows *sql.Rows) (bool, error) {
		if err := rows.Scan(&id, &body, &delay, &created, &now); err != nil {
			return false, err
		}
		r := &row{id: id, body: body, created: created, age: max(time.UnixMicro(now).Sub(time.UnixMicro(created)), 0)}
		r.invalid = r.decode(delay)
		batch = append(batch, r)
		size += len(body)
		return size < maxBatchBytes, nil
	})
	if size >= maxBatchBytes { // large rows make small batches
		d.limit = len(batch)
	}
	return batch, len(batch) == d.limit, err
}
