package postgres

import (
	"sync"
	"time"

	"github.com/jackc/pgx/v5/pgtype"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/pgsql"
)

const (
	// scanPause is the ratio of the pause between two scans from the front to the time that one takes.
	scanPause = 20
	// maxScanPause bounds how long a row can stay unnoticed behind a cursor.
	maxScanPause = 5 * time.Second
	// commitLag is how far a cursor stays behind the clock in a level without jobs, for the sake of
	// transactions that are still open.
	commitLag = time.Second
)

// scanBudget paces the scans that start at the front of a queue. While an old snapshot is open, they have
// to pass every row that was deleted since.
type scanBudget struct{ last, previous time.Duration }

// record notes the duration of a scan.
func (b *scanBudget) record(took time.Duration) {
	b.previous = b.last
	b.last = took
}

// pause returns the time to leave before the next scan. A single slow scan may have had another cause.
func (b *scanBudget) pause() time.Duration {
	return min(scanPause*min(b.last, b.previous), maxScanPause)
}

// idleScanPause is scanPause for a driver that has nothing else to do.
const idleScanPause = 100

// pacer spaces out the scans of an idle driver, which an old snapshot makes slow. Its zero value is due.
type pacer struct {
	budget scanBudget
	next   time.Time
}

func (p *pacer) isDue() bool { return !time.Now().Before(p.next) }

// record notes the duration of a scan. A quick one is due again at once.
func (p *pacer) record(took time.Duration) {
	const quick = 2 * time.Millisecond
	p.budget.record(took)
	p.next = time.Time{}
	usual := min(p.budget.last, p.budget.previous)
	if usual > quick {
		p.next = time.Now().Add(min(idleScanPause*usual, maxScanPause))
	}
}

// serverTime is when a transaction has begun and ended. Unlike the caller's clock, it leaves out the network
// and the wait for a connection, which a longer pause would not relieve.
type serverTime struct{ began, ended time.Time }

// read returns the last statement of the transaction.
func (t *serverTime) read() pgsql.Statement {
	return pgsql.Exec("SELECT now(), clock_timestamp()").Into(&t.began, &t.ended)
}

func (t *serverTime) took() time.Duration { return t.ended.Sub(t.began) }

// starts are the positions after which a scan reads each of the levels.
type starts [len(levels)]position

func fromFront() (s starts) {
	for i := range s {
		s[i] = front
	}
	return s
}

func (s starts) columns() (dues []pgtype.Timestamptz, ids []int64) {
	dues = make([]pgtype.Timestamptz, len(s))
	ids = make([]int64, len(s))
	for i, p := range s {
		dues[i] = p.due
		ids[i] = p.id
	}
	return dues, ids
}

// cursor lets a claim start after the rows of the previous one. Rows can appear behind it, for example by
// a late commit, so some claims are rescans, which start at the front. It is safe for concurrent use.
type cursor struct {
	mu         sync.Mutex
	after      starts
	budget     scanBudget
	nextRescan time.Time
}

// begin returns where the next claim starts.
func (c *cursor) begin() (after starts, isRescan bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if time.Now().Before(c.nextRescan) {
		return c.after, false
	}
	c.nextRescan = time.Now().Add(maxScanPause) // recordRescan corrects this
	return fromFront(), true
}

// recordRescan schedules the next rescan. If rewind was called while this one ran, this one may have
// missed the row in question. nextRescan then stays zero, so the next claim is a rescan too.
func (c *cursor) recordRescan(took time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.budget.record(took)
	if !c.nextRescan.IsZero() {
		c.nextRescan = time.Now().Add(c.budget.pause())
	}
}

// rewind makes the next claim a rescan.
func (c *cursor) rewind() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.nextRescan = time.Time{}
}

func (c *cursor) untilRescan() time.Duration {
	c.mu.Lock()
	defer c.mu.Unlock()
	return time.Until(c.nextRescan)
}

// advance moves past the rows of a claim, which are in their run order. now is the server's time.
func (c *cursor) advance(rows []jobRow, mode core.PriorityMode, now time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	last := rows[len(rows)-1]
	for i, level := range levels {
		switch {
		case mode != core.PriorityLevels || level == last.level:
			c.after[i] = last.position
		case level > last.level: // the claim has emptied it
			c.after[i] = position{due: pgtype.Timestamptz{Time: now.Add(-commitLag), Valid: true}}
		}
	}
}
