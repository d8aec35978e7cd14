package outbox

import (
	"context"
	"database/sql"

	"github.com/goconsumer/consumer/internal/base/rawjson"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/shared/jobmatch"
	"github.com/goconsumer/consumer/internal/sqldb"
)

func (f *Feature) answerChange(kind host.ChangeKind) host.Answer {
	if kind != host.Erase {
		return host.Answer{} // A row becomes a job only when it is relayed.
	}
	return host.Answer{Search: f.eraseRows}
}

// eraseRows reads the rejected rows last, because a relay can move a row there. The deletion of a row that a relay is
// publishing waits for its commit, so the later search of the queues finds that job.
func (f *Feature) eraseRows(ctx context.Context, e *host.Erasure) error {
	settings := f.Config().Outbox
	if settings == (config.Outbox{}) {
		return nil
	}
	db, err := f.Databases.Open(settings.Database)
	if err != nil {
		return err
	}
	for _, name := range []string{table, rejectedTable} {
		rows := &rowSearch{Erasure: e, db: db, table: name}
		for hasMore := true; hasMore; {
			hasMore, err = rows.erasePage(ctx)
			if err != nil {
				return sqldb.Wrap("erase rows of "+name, err)
			}
		}
	}
	return nil
}

// rowSearch goes through one table in the order of its ids.
type rowSearch struct {
	*host.Erasure
	db     *sqldb.DB
	table  string
	lastID int64
}

func (s *rowSearch) erasePage(ctx context.Context) (hasMore bool, err error) {
	ctx, cancel := context.WithTimeout(ctx, publishTimeout+queryTimeout)
	defer cancel()
	before := s.lastID
	matches, err := s.readPage(ctx)
	for process, ids := range matches {
		erased := int64(len(ids))
		if err == nil && !s.DryRun {
			err = s.db.Write(ctx, func(tx *sqldb.Tx) (err error) {
				erased, err = tx.Delete(ctx, s.table, process, ids)
				return err
			})
		}
		if err == nil {
			s.Report.OutboxRows += int(erased)
		}
	}
	return s.lastID > before, err
}

// readPage returns the ids of the next matches by process.
func (s *rowSearch) readPage(ctx context.Context) (map[string][]int64, error) {
	matches := map[string][]int64{}
	query := "SELECT id, process, job FROM " + s.table + " WHERE id > ? ORDER BY id LIMIT ?"
	return matches, s.db.Read(ctx, func(tx *sqldb.Tx) error {
		return tx.Each(ctx, query, []any{s.lastID, maxBatchRows}, func(rows *sql.Rows) (bool, error) {
			var process string
			var body []byte
			err := rows.Scan(&s.lastID, &process, &body)
			// A rejected row can have a payload without being a valid job.
			members := rawjson.MemberMap(body)
			if err == nil && jobmatch.AllHold(s.Conditions, members["payload"], members["meta"]) {
				matches[process] = append(matches[process], s.lastID)
			}
			return true, err
		})
	})
}
