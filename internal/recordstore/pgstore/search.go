package pgstore

import (
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/goconsumer/consumer/internal/base/rawjson"
	"github.com/goconsumer/consumer/internal/pgsql"
	"github.com/goconsumer/consumer/internal/pgsql/pgrecord"
	"github.com/goconsumer/consumer/internal/recordstore"
	"github.com/goconsumer/consumer/internal/shared/jobmatch"
	"github.com/goconsumer/consumer/internal/shared/jobmeta"
)

const (
	// searchWindow is how many records of a list one statement compares, so that it ends within seconds.
	searchWindow = 100_000
	// enoughToChoose is how far the records of an indexed condition are counted, to find the rarest.
	enoughToChoose = 1000
)

// Search implements recordstore.Database.
func (s *Store) Search(ctx context.Context, r recordstore.Range, m recordstore.Match) (recordstore.Candidates, error) {
	where, indexed, err := s.planSearch(ctx, m.Where)
	if err != nil {
		return recordstore.Candidates{}, err
	}
	q := &query{Range: r}
	var lists, inList string
	tests := []string{"true"}
	if indexed == nil {
		lists, inList = s.listsOf(q)
	} else {
		lists = "(SELECT DISTINCT unnest(" + q.keysOf(*indexed) + ") AS key) list"
		inList = pgrecord.FieldIndex{Field: indexed.Field}.Key() + " = list.key"
		tests = append(tests, q.inFilter())
	}
	tests = append(tests, q.testsOf(m)...)
	for _, c := range where {
		tests = append(tests, pgrecord.FieldKey(c.Field, q.argument(pgrecord.FieldPath(c.Field))+"::text[]")+" = ANY ((SELECT "+q.keysOf(c)+")::text[])")
	}
	window := q.argument(int64(searchWindow)) + "::bigint"
	limit := q.argument(int64(r.Limit)) + "::bigint"
	compared := q.rows(", ("+strings.Join(tests, " AND ")+") IS TRUE AS may_match", inList, window)
	sql := fmt.Sprintf(`SELECT found.* FROM %s, LATERAL (
			SELECT * FROM (SELECT *, row_number() OVER () = %s AS ends_window FROM (%s) compared) numbered
			WHERE may_match OR ends_window LIMIT %s) found %s LIMIT %[4]s`, lists, window, compared, limit, q.order())
	return s.readCandidates(ctx, pgsql.Statement{SQL: sql, Args: q.args, Once: true}, r.Limit)
}

// readCandidates stops at the first end of a window, because that list may have further matches.
func (s *Store) readCandidates(ctx context.Context, query pgsql.Statement, limit int) (c recordstore.Candidates, err error) {
	var id string
	var slot int32
	var seq int64
	var mayMatch, endsWindow bool
	err = pgsql.Run(ctx, s.db, eachRow(query, []any{&id, &slot, &seq, &mayMatch, &endsWindow}, func() {
		if c.Paused {
			return
		}
		if mayMatch {
			c.Listed = append(c.Listed, recordstore.Listed{Key: keyOf(id, slot), Seq: seq})
		}
		c.Last = seq
		c.Paused = endsWindow
	}))
	c.More = c.Paused || len(c.Listed) == limit
	return c, err
}

// planSearch returns the conditions that SQL can test, and the best one that has an index.
func (s *Store) planSearch(ctx context.Context, all []jobmatch.Condition) (where []jobmatch.Condition, indexed *jobmatch.Condition, err error) {
	where = slices.DeleteFunc(slices.Clone(all), func(c jobmatch.Condition) bool { return !fitsSQL(c) })
	if len(where) == 0 {
		return nil, nil, nil
	}
	var canReadJSON bool
	var indexes []string
	err = pgsql.Run(ctx, s.db, pgrecord.CanReadJSON(&canReadJSON), pgsql.UsableIndexes(&indexes, s.db.Schema(), pgrecord.Table))
	if err != nil || !canReadJSON {
		return nil, nil, err
	}
	withIndex := slices.DeleteFunc(slices.Clone(where), func(c jobmatch.Condition) bool {
		return !slices.Contains(indexes, pgrecord.FieldIndex{Field: c.Field}.Name())
	})
	if len(withIndex) == 0 {
		return where, nil, nil
	}
	indexed, err = s.rarest(ctx, withIndex)
	return where, indexed, err
}

func (s *Store) rarest(ctx context.Context, conditions []jobmatch.Condition) (*jobmatch.Condition, error) {
	if len(conditions) == 1 {
		return &conditions[0], nil
	}
	counts := make([]int64, len(conditions))
	statements := make([]pgsql.Statement, len(conditions))
	for i, c := range conditions {
		var q query
		sql := fmt.Sprintf("SELECT count(*) FROM (SELECT FROM {schema}.%s WHERE %s AND %s = ANY (%s) LIMIT %d) found",
			pgrecord.Table, pgrecord.InFieldIndex, pgrecord.FieldIndex{Field: c.Field}.Key(), q.keysOf(c), enoughToChoose)
		statements[i] = pgsql.Statement{SQL: sql, Args: q.args, Once: true}.Into(&counts[i])
	}
	err := pgsql.Run(ctx, s.db, statements...)
	return &conditions[slices.Index(counts, slices.Min(counts))], err
}

// hugeNumber matches the keys of the numbers that consumer_field_key may leave alone.
var hugeNumber = regexp.MustCompile(`^-?\d{40,}e-?\d+$|^-?\d+e-?\d{3,}$`)

// fitsSQL is false if the column job could hide a match of the condition.
func fitsSQL(c jobmatch.Condition) bool {
	texts := strings.Join(c.Path(), "") + c.Key()
	isOutsideJob := c.IsMeta && (c.Path()[0] == "trackingRev" || c.Path()[0] == jobmeta.PublishedBy)
	return pgsql.Text(texts) == texts && !isOutsideJob && !hugeNumber.MatchString(c.Key())
}

// keysOf returns an array with the keys of the records that may meet a condition.
func (q *query) keysOf(c jobmatch.Condition) string {
	value := q.argument(string(rawjson.AppendString(nil, c.Key())))
	return "ARRAY[{schema}.consumer_field_key(" + value + "::text::json), '']"
}

func (q *query) inFilter() string {
	return fmt.Sprintf("%s::text IN ('', process) AND %s::text IN ('', type) AND state = ANY (%s::text[])",
		q.argument(pgrecord.Name(q.Process)), q.argument(pgrecord.Name(q.Type)), q.argument(q.States))
}

// hidesASCII matches what the search reads as an ASCII character although it is none: an escape, the
// Kelvin sign and the dotted capital I.
const hidesASCII = "\\\\u(00[2-7]|212[aA]|0130)|\u212a|\u0130"

// testsOf returns the tests of a match, apart from its conditions.
func (q *query) testsOf(m recordstore.Match) (tests []string) {
	if m.Priority != nil {
		tests = append(tests, "priority = "+q.argument(int32(*m.Priority)))
	}
	if m.HasError {
		tests = append(tests, "error IS NOT NULL")
	}
	if m.TypePattern != "" && pgsql.Text(m.TypePattern) == m.TypePattern {
		tests = append(tests, "type LIKE ANY ("+q.argument(pgrecord.NamePatterns(m.TypePattern))+"::text[])")
	}
	const updatedAt = "coalesce(updated_at, '-infinity')"
	if !m.Since.IsZero() {
		tests = append(tests, updatedAt+" >= "+q.argument(m.Since)+"::timestamptz")
	}
	if !m.Until.IsZero() {
		// The bound is inclusive here, because PostgreSQL drops its nanoseconds.
		tests = append(tests, updatedAt+" <= "+q.argument(m.Until)+"::timestamptz")
	}
	word := rawjson.LongestWord(strings.ToLower(m.Text))
	if word != "" {
		const text = `(concat_ws(' ', coalesce(long_id, id), type, error, job) COLLATE "C")`
		tests = append(tests, fmt.Sprintf("(strpos(lower(%s), %s) > 0 OR exact_job IS NOT NULL OR %[1]s ~ %[3]s)", text, q.argument(word), q.argument(hidesASCII)))
	}
	return tests
}
