package tracking

import (
	"math"
	"strconv"
	"time"

	"github.com/goconsumer/consumer/core"
)

// revisionKey is the meta member that tells apart the publishes of one job id, so that
// cancelling a job does not cancel a later one with the same id.
const revisionKey = "trackingRev"

// revisionOf returns a job's revision: its publish time in Unix microseconds, plus one for
// each replay or republish. Jobs from other producers fall back to createdAt.
func revisionOf(job *core.Job) int64 {
	replays := int64(job.Meta.Replayed())
	if raw := job.Meta.Get(revisionKey); raw != nil {
		if n, err := strconv.ParseInt(string(raw), 10, 62); err == nil && n >= 0 {
			return n + replays
		}
	}
	if created, ok := job.Created(); ok {
		return max(created.UnixMicro(), 0) + replays
	}
	return replays
}

// undated reports whether a revision only counts replays, because its job has no timestamp.
func undated(revision int64) bool { return revision <= math.MaxInt32 }

func setRevision(job *core.Job, revision int64) {
	base := revision - int64(job.Meta.Replayed())
	_ = job.Meta.Set(revisionKey, strconv.AppendInt(nil, base, 10)) // a number is valid JSON
}

// uniqueNow returns the time in whole microseconds, later at every call. It identifies
// revisions and runs even where the clock is coarse.
func (t *Tracker) uniqueNow() time.Time {
	now := time.Now().UnixMicro()
	for {
		last := t.clock.Load()
		if next := max(now, last+1); t.clock.CompareAndSwap(last, next) {
			return time.UnixMicro(next)
		}
	}
}
