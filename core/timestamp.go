package core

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

// Created returns the job's creation time. ok is false when the envelope has no
// createdAt or an ambiguous one, such as a time without a zone.
func (j *Job) Created() (at time.Time, ok bool) {
	if o := j.original; o != nil && o.hasCreated && o.createdAt == j.CreatedAt {
		return readTimestamp(o.createdText)
	}
	return epochTime(float64(j.CreatedAt))
}

// DueAt returns when the job became ready for its current run: meta.dueAt, or the
// creation time of a job that has not run before. ok is false when it is unknown.
func (j *Job) DueAt() (at time.Time, ok bool) {
	switch k := &j.Meta.known; {
	case k.dueAt != 0:
		return time.UnixMilli(k.dueAt), true
	case j.Attempt > 1 || k.deferred > 0 || k.replayed > 0:
		return time.Time{}, false
	}
	return j.Created()
}

// dueAfter returns a copy of the job with meta.dueAt set to now plus delay.
// FormatDelayQueue has no field for it, so such jobs are returned unchanged.
func (j *Job) dueAfter(delay time.Duration) *Job {
	if j.Format == FormatDelayQueue {
		return j
	}
	due := *j
	due.Meta.set("dueAt", strconv.AppendInt(nil, time.Now().Add(delay).UnixMilli(), 10))
	return &due
}

// readTimestamp reads a JSON value that is a Unix time or an ISO 8601 time with a zone.
func readTimestamp(value []byte) (at time.Time, ok bool) {
	if len(value) == 0 {
		return time.Time{}, false
	}
	if value[0] != '"' {
		return epochTime(readNumber(value))
	}
	text := unquote(value)
	if number, err := strconv.ParseFloat(text, 64); err == nil {
		return epochTime(number)
	}
	return isoTime(text)
}

// epochTime reads Unix seconds, milliseconds, microseconds or nanoseconds.
func epochTime(number float64) (at time.Time, ok bool) {
	for perSecond := 1.0; perSecond <= 1e9; perSecond *= 1e3 {
		if seconds := number / perSecond; earliestTimestamp <= seconds && seconds < latestTimestamp {
			return time.UnixMilli(int64(math.Round(seconds * 1e3))), true
		}
	}
	return time.Time{}, false
}

// isoTime reads the zoned forms of ISO 8601 that standard libraries write.
func isoTime(text string) (at time.Time, ok bool) {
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

// readDeadline reads meta.deadline as Unix milliseconds, or 0 for none. Taking a
// value in seconds for milliseconds would discard the job as expired.
func readDeadline(value []byte) int64 {
	number := readNumber(value)
	at, ok := epochTime(number)
	if value[0] == '"' {
		at, ok = isoTime(unquote(value))
	}
	if ok {
		return at.UnixMilli()
	}
	return saturate(number)
}
