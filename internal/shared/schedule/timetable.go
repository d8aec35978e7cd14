package schedule

import (
	"errors"
	"fmt"
	"time"

	cron "github.com/netresearch/go-cron"

	"github.com/goconsumer/consumer/internal/base/zones"
)

// Timetable computes the ticks of a schedule.
type Timetable struct {
	every    int64              // seconds; 0 with cron
	cron     *cron.SpecSchedule // matches wall-clock times that are written as UTC
	location *time.Location
}

// Timetable parses the fields Cron, Timezone and Every.
func (s Schedule) Timetable() (*Timetable, error) {
	switch {
	case (s.Cron == "") == (s.Every == 0):
		return nil, errors.New("set either cron or every")
	case s.Every < 0 || s.Every%time.Second != 0:
		return nil, fmt.Errorf("every must be a positive whole number of seconds, not %s", s.Every)
	case s.Every > 0 && s.Timezone != "":
		return nil, errors.New("timezone has no effect on every: use cron for a time of day")
	case s.Every > 0:
		return &Timetable{every: int64(s.Every / time.Second), location: time.UTC}, nil
	}
	location, err := zones.Load(s.Timezone)
	if err != nil || s.Timezone == "Local" { // hosts would disagree about Local
		return nil, fmt.Errorf("unknown timezone %q: use an IANA name such as Europe/Berlin", s.Timezone)
	}
	spec, err := parseCron(s.Cron)
	if err != nil {
		return nil, fmt.Errorf("cron %q: %w", s.Cron, err)
	}
	return &Timetable{cron: spec, location: location}, nil
}

// Next returns the first tick after the given time, in the schedule's zone.
//
// When clocks change, an expression that matches every hour follows elapsed time. For any
// other, a skipped time is due at the moment of the change and a repeated time is due once.
func (t *Timetable) Next(after time.Time) time.Time {
	if t.cron == nil {
		return time.Unix((after.Unix()/t.every+1)*t.every, 0).In(t.location)
	}
	for period := after.In(t.location); ; {
		tick := t.nextInPeriod(after, period)
		_, end := period.ZoneBounds()
		if !end.IsZero() && !end.After(period) { // ZoneBounds ends a leap year one day early
			end = period.Add(24 * time.Hour)
		}
		if end.IsZero() || tick.Before(end) {
			return tick
		}
		period = end
	}
}

// nextInPeriod is Next as if the UTC offset that applies at period never ended.
func (t *Timetable) nextInPeriod(after, period time.Time) time.Time {
	const everyHour = 1<<24 - 1
	start, _ := period.ZoneBounds()
	_, offset := period.Zone()
	wall := max(after.Unix(), start.Unix()-1) + int64(offset)
	if t.cron.Hour&everyHour != everyHour {
		// Continue from the last time that the clock showed before it changed.
		_, oldOffset := start.Add(-time.Second).Zone()
		if shown := start.Unix() - 1 + int64(oldOffset); after.Before(start) || shown > wall {
			wall = shown
		}
	}
	tick := t.cron.Next(time.Unix(wall, 0).UTC()).Unix() - int64(offset)
	return time.Unix(max(tick, start.Unix()), 0).In(t.location)
}
