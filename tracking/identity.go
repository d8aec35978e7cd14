package tracking

import (
	"bytes"
	"math"
	"strconv"
	"time"

	"github.com/cespare/xxhash/v2"

	"github.com/goconsumer/consumer/core"
)

// Members of meta that identify a publish. Retries, redeliveries and moves keep them.
const (
	// revisionKey is set by every tracked publisher.
	revisionKey = "trackingRev"
	// publishIDKey takes precedence. It is for senders that may repeat a publish, such as the
	// outbox relay and schedules, and for other producers.
	publishIDKey = "publishId"
)

// identity tells apart the publishes of one job id. A replay is a new publish.
type identity struct {
	revision int64
	tag      int64 // revisionTag, unknownTag or a hash
	// A foreign job has neither member, so its content and queue stand in for an identity.
	foreign bool
	queue   string // empty matches any queue
}

const (
	// revisionTag marks a publish that is identified by its revision alone.
	revisionTag = 0
	// unknownTag marks a publish that was read from a record without a publish list.
	unknownTag = 1
)

// identityOf also reports whether the sender may repeat the publish.
func identityOf(job *core.Job) (id identity, repeatable bool) {
	revision := job.Meta.Get(revisionKey)
	id.revision = revisionOf(job, revision)
	var hash uint64
	switch {
	case bytes.Contains(job.Meta.JSON(), []byte(publishIDKey)) && job.Meta.Text(publishIDKey) != "":
		hash, repeatable = xxhash.Sum64String(job.Meta.Text(publishIDKey)), true
	case revision == nil:
		hash = xxhash.Sum64(job.Payload) ^ xxhash.Sum64String(job.Type)
		id.foreign = true
	case job.Meta.Replayed() == 0:
		return id, false
	default:
		hash = xxhash.Sum64(revision)
	}
	id.tag = int64(hash+uint64(job.Meta.Replayed())) | math.MinInt64
	return id, repeatable
}

func (a *identity) matches(b *identity) bool {
	switch {
	case a.tag == unknownTag || b.tag == unknownTag:
		return a.revision == b.revision
	case a.tag != b.tag:
		return false
	case a.foreign: // the first retry of an undated job gives it a createdAt
		return (a.revision == b.revision || undated(a.revision)) && (a.queue == b.queue || a.queue == "" || b.queue == "")
	}
	return a.tag != revisionTag || a.revision == b.revision
}

// Describes reports whether an envelope, such as that of a dead letter, comes from the publish
// that j shows. j must have been read from a Tracker.
func (j Job) Describes(envelope *core.Job) bool {
	id, _ := identityOf(envelope)
	return envelope.ID == j.ID && j.identity.matches(&id)
}

// ResetIdentity makes an envelope that was published before, such as an exported one, a new publish.
func ResetIdentity(job *core.Job) { job.Meta.Delete(revisionKey, publishIDKey) }

// revisionOf returns a job's revision: its publish time in Unix microseconds, plus one for
// each replay. Jobs from other producers fall back to createdAt.
func revisionOf(job *core.Job, raw []byte) int64 {
	replays := int64(job.Meta.Replayed())
	if raw != nil {
		if n, err := strconv.ParseInt(string(raw), 10, 62); err == nil && n >= 0 {
			return n + replays
		}
	}
	if created, ok := job.Created(); ok {
		return max(created.UnixMicro(), 0) + replays
	}
	return replays
}

// refinedRevision adds the fraction of a second that a revision from createdAt lacks, if the envelope has it.
func (s *subject) refinedRevision() int64 {
	created, isKnown := s.job.DueAt()
	if !isKnown || s.job.Meta.Get("dueAt") != nil || created.Truncate(time.Second).UnixMicro() != s.revision {
		return s.revision
	}
	return created.UnixMicro()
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
		next := max(now, last+1)
		if t.clock.CompareAndSwap(last, next) {
			return time.UnixMicro(next)
		}
	}
}
