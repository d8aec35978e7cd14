package pgstore

import (
	"context"
	"time"

	"github.com/goconsumer/consumer/internal/pgsql"
	"github.com/goconsumer/consumer/tracking/internal/storage"
)

const (
	// currentCounts is a FROM item with the number of jobs for each process, type and state that has
	// any. It adds the few writes since the last compaction to consumer_tracking_counts.
	currentCounts = `(SELECT process, type, state, sum(jobs)::bigint AS jobs FROM (
			SELECT process, type, state, jobs FROM {schema}.consumer_tracking_counts
			UNION ALL
			SELECT d.* FROM ` + writtenDeltas + `
			WHERE position > coalesce((SELECT counted_to FROM {schema}.consumer_tracking_compaction), 0)
		) parts GROUP BY process, type, state HAVING sum(jobs) > 0) counts`
	writtenDeltas = "{schema}.consumer_tracking_writes, unnest(processes, types, states, deltas) d(process, type, state, jobs)"

	// selectedCounts takes the arguments of a storage.Filter.
	selectedCounts = currentCounts + " WHERE $1::text IN ('', process) AND $2::text IN ('', type) AND state = ANY ($3::text[])"
)

func filterArguments(f storage.Filter) []any {
	return []any{storedName(f.Process), storedName(f.Type), f.States}
}

// Counts implements storage.Backend.
func (s *Store) Counts(ctx context.Context, f storage.Filter) (map[string]int64, error) {
	counts := map[string]int64{}
	var state string
	var jobs int64
	query := pgsql.Exec("SELECT state, sum(jobs)::bigint FROM "+selectedCounts+" GROUP BY state", filterArguments(f)...)
	err := pgsql.Run(ctx, s.db, eachRow(query, []any{&state, &jobs}, func() { counts[state] = jobs }))
	return counts, err
}

// Processes implements storage.Backend.
func (s *Store) Processes(ctx context.Context) ([]string, error) { return s.distinct(ctx, "process") }

// Types implements storage.Backend.
func (s *Store) Types(ctx context.Context) ([]string, error) { return s.distinct(ctx, "type") }

func (s *Store) distinct(ctx context.Context, column string) ([]string, error) {
	names := []string{}
	err := pgsql.Run(ctx, s.db, pgsql.Column(&names, "SELECT DISTINCT "+column+" FROM "+currentCounts))
	return fromTexts(names), err
}

// WorkTime implements storage.Backend.
func (s *Store) WorkTime(ctx context.Context) (time.Duration, error) {
	var micros int64
	err := pgsql.Run(ctx, s.db, pgsql.Exec("SELECT worked_micros FROM "+lastWrite).Into(&micros))
	return time.Duration(micros) * time.Microsecond, err
}

// seqOrder returns the end of a query for the rows that follow the sequence number in a parameter.
func seqOrder(r storage.Range, from string) (after, order string) {
	if r.Ascending {
		return "seq > " + from, " ORDER BY seq"
	}
	return "seq < " + from, " ORDER BY seq DESC"
}

// scanQuery reads one range of an index for each process and state that has jobs, and merges them.
// A list of everything has an index of its own.
func scanQuery(r storage.Range) pgsql.Statement {
	const rows = "SELECT coalesce(long_id, id), slot, seq FROM {schema}.consumer_tracking_jobs WHERE "
	offset, limit := int64(min(r.Offset, storage.MaxSeq)), int64(r.Limit)
	if r.Process == "" && r.Type == "" && len(r.States) > 1 {
		after, order := seqOrder(r, "$2")
		return pgsql.Exec(rows+"NOT removed AND state = ANY ($1::text[]) AND "+after+order+" OFFSET $3 LIMIT $4", r.States, r.From, offset, limit)
	}
	index := "state <> ''"
	if r.Type != "" {
		index += " AND type = $2"
	}
	after, order := seqOrder(r, "$4")
	sql := "SELECT listed.* FROM (SELECT DISTINCT process, state FROM " + selectedCounts + ") list, LATERAL (" +
		rows + index + " AND process = list.process AND state = list.state AND " + after + order + " LIMIT $5::bigint + $6::bigint) listed" +
		order + " OFFSET $5 LIMIT $6"
	return pgsql.Exec(sql, append(filterArguments(r.Filter), r.From, offset, limit)...)
}

// Scan implements storage.Backend.
func (s *Store) Scan(ctx context.Context, r storage.Range) (found []storage.Listed, err error) {
	var id string
	var slot int32
	var seq int64
	err = pgsql.Run(ctx, s.db, eachRow(scanQuery(r), []any{&id, &slot, &seq}, func() {
		found = append(found, storage.Listed{Key: keyOf(id, slot), Seq: seq})
	}))
	return found, err
}
