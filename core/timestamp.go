package core

import (
	"strconv"
	"time"

	"github.com/goconsumer/consumer/internal/rawjson"
)

// Created returns the job's creation time. ok is false when the envelope has no
// createdAt or an ambiguous one, such as a time without a zone.
func (j *Job) Created() (at time.Time, ok bool) {
	if o := j.original; o != nil && o.hasCreated && o.createdAt == j.CreatedAt {
		return rawjson.Time(o.createdText)
	}
	return rawjson.EpochTime(float64(j.CreatedAt))
}

// DueAt returns when the job became ready for its current run: meta.dueAt, or the
// creation time of a job that has not run before. ok is false when it is unknown.
func (j *Job) DueAt() (at time.Time, ok bool) {
	k := &j.Meta.known
	switch {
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
