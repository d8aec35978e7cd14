package pgstore

import (
	"cmp"
	"context"
	_ "embed"
	"time"

	"github.com/goconsumer/consumer/internal/pgsql"
	"github.com/goconsumer/consumer/internal/pgsql/pgrecord"
	"github.com/goconsumer/consumer/internal/recordstore"
)

// expireBytes bounds the stored size of the records that one statement deletes.
const expireBytes = 32 << 20

//go:embed sql/expire.sql
var expireRecords string

// Expire implements recordstore.Database.
func (s *Store) Expire(ctx context.Context, e recordstore.Expiry) (result recordstore.Expired, err error) {
	tx := pgsql.Begin(s.db)
	defer tx.Close()
	tx.CommitAsync() // After a crash, they expire again.
	var earliest *time.Time
	var ids []string
	var slots []int32
	expire := pgsql.Exec(expireRecords, pgrecord.Name(e.Process), e.State, e.After, int64(e.Limit), int64(expireBytes),
		e.Now, e.Retention, pgsql.Qualify(s.db.Schema(), pgrecord.Table), cmp.Or(e.Through, recordstore.MaxSeq))
	err = tx.Commit(ctx, expire.Into(&result.GotLock, &result.Last, &result.IsLast, &result.Kept, &earliest, &ids, &slots))
	if earliest != nil {
		result.Earliest = *earliest
	}
	for i, id := range ids {
		result.Left = append(result.Left, recordstore.Listed{Key: keyOf(id, slots[i])})
	}
	return result, err
}
