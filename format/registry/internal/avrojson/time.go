package avrojson

import (
	"strconv"
	"time"
)

// timeFormat describes a logical type that counts units since 1970 or since midnight.
type timeFormat struct {
	base        kind
	unit        time.Duration
	layout      string
	isTimeOfDay bool
}

const (
	day      = 24 * time.Hour
	dateTime = "2006-01-02T15:04:05"
)

var timeFormats = map[string]timeFormat{
	"date":                   {base: kindInt, unit: day, layout: time.DateOnly},
	"time-millis":            {base: kindInt, unit: time.Millisecond, layout: "15:04:05.000", isTimeOfDay: true},
	"time-micros":            {base: kindLong, unit: time.Microsecond, layout: "15:04:05.000000", isTimeOfDay: true},
	"timestamp-millis":       {base: kindLong, unit: time.Millisecond, layout: dateTime + ".000Z"},
	"timestamp-micros":       {base: kindLong, unit: time.Microsecond, layout: dateTime + ".000000Z"},
	"timestamp-nanos":        {base: kindLong, unit: time.Nanosecond, layout: dateTime + ".000000000Z"},
	"local-timestamp-millis": {base: kindLong, unit: time.Millisecond, layout: dateTime + ".000"},
	"local-timestamp-micros": {base: kindLong, unit: time.Microsecond, layout: dateTime + ".000000"},
	"local-timestamp-nanos":  {base: kindLong, unit: time.Nanosecond, layout: dateTime + ".000000000"},
}

// The first second of the year 1, and of the year 10000.
const firstSecond, endSecond = -62135596800, 253402300800

// append appends count as ISO 8601 text. A value that has no such form stays a number: producers use
// extreme values for "never".
func (f timeFormat) append(dst []byte, count int64) []byte {
	var seconds, nanos int64
	if f.unit == day {
		seconds = count * int64(day/time.Second)
	} else {
		perSecond := int64(time.Second / f.unit)
		seconds, nanos = count/perSecond, count%perSecond*int64(f.unit)
	}
	at := time.Unix(seconds, nanos).UTC()
	fits := firstSecond <= at.Unix() && at.Unix() < endSecond
	if f.isTimeOfDay {
		fits = 0 <= count && count < int64(day/f.unit)
	}
	if !fits {
		return strconv.AppendInt(dst, count, 10)
	}
	dst = at.AppendFormat(append(dst, '"'), f.layout)
	return append(dst, '"')
}
