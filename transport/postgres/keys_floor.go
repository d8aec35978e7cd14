package postgres

import (
	"sync/atomic"
	"time"

	"github.com/goconsumer/consumer/internal/pgsql"
)

const (
	// floorInterval is the shortest time between two searches for the floor.
	floorInterval = 250 * time.Millisecond
	// floorLag is how far the floor stays behind the clock. Only the short transactions of this transport give turns.
	floorLag = 250 * time.Millisecond
	// floorScanPause is the ratio of the pause between two searches from the lowest floor to the time that one takes.
	floorScanPause = 1000
)

// lowestFloor is just after firstTurn.
var lowestFloor = time.UnixMicro(1)

// turnFloor is a time before which no key of a queue has its turn, apart from those at firstTurn. Claims and polls skip
// that part of the index, where an open snapshot keeps several entries for each finished job.
//
// A new turn is never in the past, but its transaction can commit late. So some searches start at the lowest floor again.
type turnFloor struct {
	micros atomic.Int64

	// The watcher owns these.
	budget               scanBudget
	nextSearch, nextScan time.Time
}

func (f *turnFloor) get() time.Time {
	return time.UnixMicro(max(f.micros.Load(), lowestFloor.UnixMicro()))
}

// search returns the statement that moves the floor, if that is due.
func (f *turnFloor) search(queue string) []pgsql.Statement {
	now := time.Now()
	if now.Before(f.nextSearch) {
		return nil
	}
	f.nextSearch = now.Add(floorInterval)
	start := f.get()
	isScan := !now.Before(f.nextScan)
	if isScan {
		start = lowestFloor
	}
	read := func(row pgsql.Row) error {
		var floor time.Time
		var clock serverTime
		err := row.Scan(&floor, &clock.began, &clock.ended)
		if err != nil {
			return err
		}
		f.micros.Store(floor.UnixMicro())
		if isScan {
			f.budget.record(clock.took())
			f.nextScan = now.Add(min(floorScanPause*min(f.budget.last, f.budget.previous), maxScanPause))
		}
		return nil
	}
	statement := selectFloor.with(arguments{"queue": queue, "start": start, "lag_micros": floorLag.Microseconds()})
	statement.Each = read
	return []pgsql.Statement{statement}
}
