package sqldead

import (
	"context"
	"database/sql"
	"errors"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/goconsumer/consumer/deadletter"
	"github.com/goconsumer/consumer/internal/base/rawjson"
	"github.com/goconsumer/consumer/internal/base/slicex"
	"github.com/goconsumer/consumer/internal/deadops"
	"github.com/goconsumer/consumer/internal/sqldb"
)

const (
	maxPageRows  = 500
	maxPageBytes = 8 << 20
	maxQueryIDs  = 1000
)

// Visit shows every dead letter, oldest first.
func (s *Store) Visit(ctx context.Context, visit func(deadletter.Page) error) error {
	return s.Search(ctx, deadletter.Filter{}, visit)
}

// Search is Visit for the rows that may match the filter.
func (s *Store) Search(ctx context.Context, filter deadletter.Filter, visit func(deadletter.Page) error) error {
	return s.searchAfter(ctx, filter, 0, func(p *page) error { return visit(p) })
}

// Seek implements deadops.Seeker. A position is the id of a row.
func (s *Store) Seek(ctx context.Context, filter deadletter.Filter, from int64, visit func(*deadletter.Entry, int64) error) error {
	return s.searchAfter(ctx, filter, from-1, func(p *page) error {
		return deadops.EachOf(p, func(e *deadletter.Entry) error { return visit(e, p.ids[e]) })
	})
}

func (s *Store) searchAfter(ctx context.Context, filter deadletter.Filter, after int64, visit func(*page) error) error {
	// Stop at the newest row of this moment: a replayed job may fail again during the visit.
	newest, err := s.aggregate(ctx, "coalesce(max(id), 0)")
	if err != nil {
		return err
	}
	where, args := s.conditions(filter)
	query := "SELECT id, record FROM " + table + " WHERE " + where + " AND id > ? AND id <= ? ORDER BY id LIMIT ?"
	for limit := 64; after < newest; {
		p, err := s.readPage(ctx, query, append(args, after, newest, limit))
		if err != nil || len(p.entries) == 0 {
			return sqldb.Wrap("read dead letters", err)
		}
		after, limit = p.ids[p.entries[len(p.entries)-1]], min(2*len(p.entries), maxPageRows)
		err = visit(p)
		if errors.Is(err, deadletter.ErrEnough) {
			return nil
		} else if err != nil {
			return err
		}
	}
	return nil
}

// conditions translates a filter to SQL that selects at least the matching rows.
func (s *Store) conditions(f deadletter.Filter) (where string, args []any) {
	where, args = "process = ?", []any{s.process}
	add := func(applies bool, condition string, arg any) {
		if applies {
			where, args = where+" AND "+condition, append(args, arg)
		}
	}
	prefix, _, isPattern := strings.Cut(f.Type, "*")
	add(f.ID != "", "job_id = ?", indexed(f.ID))
	add(f.Reason != "", "reason = ?", indexed(f.Reason))
	if f.IgnoreCase {
		add(prefix != "", "lower(job_type) LIKE ? ESCAPE '!'", lowerPattern(indexed(prefix))+"%")
		add(f.Error != "", "lower(error) LIKE ? ESCAPE '!'", "%"+lowerPattern(sqldb.Text(f.Error))+"%")
	} else {
		add(prefix != "" && !isPattern, "job_type = ?", indexed(prefix))
		add(prefix != "" && isPattern, "job_type LIKE ? ESCAPE '!'", literal(indexed(prefix))+"%")
		add(f.Error != "", "error LIKE ? ESCAPE '!'", "%"+literal(sqldb.Text(f.Error))+"%")
	}
	add(!f.Since.IsZero(), "failed_at >= ?", f.Since.Unix())
	add(!f.Until.IsZero(), "failed_at <= ?", f.Until.Unix())
	if word := rawjson.LongestWord(strings.ToLower(f.Text)); word != "" {
		// A JSON escape can hide the word, and the id of a message that is no job is not in its record.
		where += " AND (lower(record) LIKE ? ESCAPE '!' OR lower(job_id) LIKE ? ESCAPE '!' OR record LIKE ? ESCAPE '!')"
		pattern := "%" + lowerPattern(word) + "%"
		args = append(args, pattern, pattern, `%\u%`)
	}
	if ids, _ := f.Where.(deadletter.IDs); len(ids) > 0 && len(ids) <= maxQueryIDs {
		where += " AND job_id IN (?" + strings.Repeat(",?", len(ids)-1) + ")"
		for _, id := range ids {
			args = append(args, indexed(id))
		}
	}
	return where, args
}

// literal escapes text for LIKE.
func literal(text string) string {
	return strings.NewReplacer("!", "!!", "%", "!%", "_", "!_").Replace(text)
}

// lowerPattern returns a LIKE pattern that matches lower(column) wherever the column has text in
// any case. What lower does outside ASCII depends on the database's locale, so those letters
// become wildcards. So do i and k, which have upper-case forms outside ASCII.
func lowerPattern(text string) string {
	return strings.Map(func(r rune) rune {
		r = unicode.ToLower(r)
		if r >= utf8.RuneSelf || r == 'i' || r == 'k' {
			return '%'
		}
		return r
	}, literal(text))
}

type page struct {
	store   *Store
	entries []*deadletter.Entry
	ids     map[*deadletter.Entry]int64
}

func (s *Store) readPage(ctx context.Context, query string, args []any) (*page, error) {
	ctx, cancel := context.WithTimeout(ctx, queryTimeout)
	defer cancel()
	p, size := &page{store: s, ids: map[*deadletter.Entry]int64{}}, 0
	scan := func(rows *sql.Rows) (bool, error) {
		var id int64
		var record []byte
		if err := rows.Scan(&id, &record); err != nil {
			return false, err
		}
		entry := deadletter.Read(record)
		p.entries = append(p.entries, entry)
		p.ids[entry] = id
		size += len(record)
		return size < maxPageBytes, nil
	}
	return p, s.db.Read(ctx, func(tx *sqldb.Tx) error { return tx.Each(ctx, query, args, scan) })
}

func (p *page) Entries() []*deadletter.Entry { return p.entries }

func (p *page) Remove(ctx context.Context, entries []*deadletter.Entry) (int, error) {
	if len(entries) == 0 {
		return 0, nil
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), queryTimeout)
	defer cancel()
	ids := slicex.Map(entries, func(entry *deadletter.Entry) int64 { return p.ids[entry] })
	var removed int64
	err := p.store.db.Write(ctx, func(tx *sqldb.Tx) (err error) {
		removed, err = tx.Delete(ctx, table, p.store.process, ids)
		return err
	})
	if err != nil {
		removed = 0
	} else if removed == 0 { // row-level security skips rows without an error
		err = p.store.verifyDelete(ctx)
	}
	return int(removed), sqldb.Wrap("delete dead letters", err)
}
