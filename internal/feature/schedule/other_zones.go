package schedule

import (
	"slices"
	"time"
)

// Hosts can have different rules for one time zone, because their zone files or their releases differ. They then
// place the same tick at different times. The store has only times, so a host recognizes another's tick by its
// distance from one of its own.

// zoneShifts are the amounts by which new rules move a zone's clocks, the usual ones first. Of two matches
// the earlier one is taken, which may repeat a tick but cannot lose it.
var zoneShifts = []time.Duration{-time.Hour, time.Hour, -30 * time.Minute, 30 * time.Minute, -2 * time.Hour, 2 * time.Hour}

// afterRun returns the timeline that follows a published tick, whichever rules placed it.
func (t timeline) afterRun(lastRun time.Time) timeline {
	if t.schedule.Timezone == "" || t.isTick(lastRun) {
		return t
	}
	for _, shift := range zoneShifts {
		if own := lastRun.Add(shift); t.isTick(own) {
			t.published = own
			t.lag = max(-shift, 0)
			break
		}
	}
	return t
}

// postponedTo allows for a host that has put off the first tick after position until it is due by that host's rules.
func (t timeline) postponedTo(due, position time.Time) timeline {
	if shift := due.Sub(t.next(position)); t.schedule.Timezone != "" && slices.Contains(zoneShifts, shift) {
		t.lag = max(t.lag, shift)
	}
	return t
}

func (t timeline) isTick(at time.Time) bool { return t.table.Next(at.Add(-time.Second)).Equal(at) }
