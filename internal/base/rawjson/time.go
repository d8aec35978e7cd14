package rawjson

import (
	"math"
	"strconv"
	"strings"
	"time"
)

// Unix seconds from 1998 to 2198. The range is narrow enough that a number falls
// into it in at most one unit, and that .NET ticks fall outside it.
const (
	earliestTimestamp = 9e8
	latestTimestamp   = 7.2e9
)

// Time reads a JSON value that is a Unix time or an ISO 8601 time with a zone.
func Time(value []byte) (at time.Time, ok bool) {
	if len(value) == 0 {
		return time.Time{}, false
	}
	if value[0] != '"' {
		return EpochTime(Float(value))
	}
	text := Unquote(value)
	if number, err := strconv.ParseFloat(text, 64); err == nil {
		return EpochTime(number)
	}
	return ISOTime(text)
}

// EpochTime reads Unix seconds, milliseconds, microseconds or nanoseconds.
func EpochTime(number float64) (at time.Time, ok bool) {
	for perSecond := 1.0; perSecond <= 1e9; perSecond *= 1e3 {
		if seconds := number / perSecond; earliestTimestamp <= seconds && seconds < latestTimestamp {
			return time.UnixMilli(int64(math.Round(seconds * 1e3))), true
		}
	}
	return time.Time{}, false
}

// ISOTime reads the zoned forms of ISO 8601 that standard libraries write.
func ISOTime(text string) (at time.Time, ok bool) {
	text, _, _ = strings.Cut(text, "[") // Java and Temporal append [Europe/Paris]
	for _, layout := range [...]string{
		time.RFC3339,
		"2006-01-02 15:04:05Z07:00", // Python's str(datetime)
		"2006-01-02T15:04:05Z0700",  // strftime's %z
		"2006-01-02T15:04Z07:00",    // Java omits zero seconds
		"2006-01-02 15:04:05 -0700", // Ruby
		"2006-01-02 15:04:05 UTC",   // Ruby
	} {
		// The lower bound rejects placeholders such as Go's zero time.
		if at, err := time.Parse(layout, text); err == nil && at.Unix() >= earliestTimestamp {
			return at, true
		}
	}
	return time.Time{}, false
}
