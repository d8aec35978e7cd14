package pgstore

import (
	"context"
	_ "embed"
	"strconv"
	"sync"
	"time"

	"github.com/goconsumer/consumer/internal/pgsql"
)

const (
	// collectBatch bounds the changes and about the events of one row of the log.
	collectBatch = 2000
	keptEvents   = 20_000
	// collectTime is how long a call of Due goes on collecting.
	collectTime = 500 * time.Millisecond
	// boundsLifetime ends the bounds that a failover or a restore has made wrong.
	boundsLifetime = time.Minute
	// collectorSilence frees the lock of a frozen host soon, because events wait meanwhile.
	collectorSilence = time.Second
)

var (
	//go:embed sql/collect.sql
	collectChanges string
	//go:embed sql/trim.sql
	trimLog string
)

// takeCollectorLock precedes collectChanges, whose snapshot must be younger than the lock.
const takeCollectorLock = "SELECT pg_try_advisory_xact_lock($1::text::regclass::oid::int, 0)"

// bounds let statements pass over the dead rows that an old snapshot keeps. Zero is always right.
type bounds struct {
	// xid is above the transactions whose changes are collected.
	xid int64
	// position is above the events that are deleted.
	position int64
}

func (b bounds) xidText() string { return strconv.FormatInt(b.xid, 10) }

// logBounds has the latest bounds. It is safe for concurrent use.
type logBounds struct {
	mu        sync.Mutex
	latest    bounds
	expiresAt time.Time
}

func (l *logBounds) get() bounds {
	l.mu.Lock()
	defer l.mu.Unlock()
	if time.Now().After(l.expiresAt) {
		l.latest = bounds{}
		l.expiresAt = time.Now().Add(boundsLifetime)
	}
	return l.latest
}

// advance does nothing if the bounds have changed since a transaction took them.
func (l *logBounds) advance(from, to bounds) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.latest == from {
		l.latest = to
	}
}

// collect moves the committed changes into the counts and the log, and then runs further statements in the
// same transaction. It does not wait for another host that is doing so. Writers take no part in it.
func (s *Store) collect(ctx context.Context, then ...pgsql.Statement) (hasMore bool, err error) {
	tx := pgsql.Begin(s.db)
	defer tx.Close()
	tx.CommitAsync() // After a crash, the changes are there again.
	tx.AllowSilence(collectorSilence)
	lockedTable := pgsql.Qualify(s.db.Schema(), "consumer_tracking_events")
	from := s.log.get()
	to := from
	var hasLock bool
	var collected, oldestOpen int64
	tx.Queue(
		pgsql.Exec(takeCollectorLock, lockedTable).Into(&hasLock),
		pgsql.Exec(collectChanges, lockedTable, from.xidText(), int64(collectBatch)).Into(&collected, &hasMore, &oldestOpen),
	)
	trims := s.needsTrim.Swap(false)
	if trims {
		tx.Queue(pgsql.Exec(trimLog, lockedTable, from.position, int64(keptEvents)).Into(&to.position))
	}
	err = tx.Commit(ctx, then...)
	if err != nil || oldestOpen < from.xid { // The server may have lost its latest transactions.
		s.log.advance(from, bounds{})
		return false, err
	}
	missedTrim := trims && !hasLock
	if collected > 0 || missedTrim {
		s.needsTrim.Store(true)
	}
	if hasLock && !hasMore {
		to.xid = oldestOpen
	}
	s.log.advance(from, to)
	return hasMore, nil
}
