package jobrecord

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
	// RevisionKey is set by every tracked publisher.
	RevisionKey = "trackingRev"
	// PublishIDKey takes precedence. It is for senders that may repeat a publish, such as the
	// outbox relay and schedules, and for other producers.
	PublishIDKey = "publishId"
)

// Identity tells apart the publishes of one job id. A replay is a new publish.
type Identity struct {
	Revision int64
	Tag      int64 // RevisionTag, UnknownTag or a hash
	// A foreign job has neither member, so its content and queue stand in for an identity.
	Foreign bool
	Queue   string // empty matches any queue
}

const (
	// RevisionTag marks a publish that is identified by its revision alone.
	RevisionTag = 0
	// UnknownTag marks a publish that was read from a record without a publish list.
	UnknownTag = 1
)

// IdentityOf also reports whether the sender may repeat the publish.
func IdentityOf(job *core.Job) (id Identity, repeatable bool) {
	revision := job.Meta.Get(RevisionKey)
	id.Revision = revisionOf(job, revision)
	var hash uint64
	switch {
	case bytes.Contains(job.Meta.JSON(), []byte(PublishIDKey)) && job.Meta.Text(PublishIDKey) != "":
		hash, repeatable = xxhash.Sum64String(job.Meta.Text(PublishIDKey)), true
	case revision == nil:
		hash = xxhash.Sum64(job.Payload) ^ xxhash.Sum64String(job.Type)
		id.Foreign = true
	case job.Meta.Replayed() == 0:
		return id, false
	default:
		hash = xxhash.Sum64(revision)
	}
	id.Tag = int64(hash+uint64(job.Meta.Replayed())) | math.MinInt64
	return id, repeatable
}

// Matches reports whether b may be the same publish.
func (a *Identity) Matches(b *Identity) bool {
	switch {
	case a.Tag == UnknownTag || b.Tag == UnknownTag:
		return a.Revision == b.Revision
	case a.Tag != b.Tag:
		return false
	case a.Foreign: // the first retry of an undated job gives it a createdAt
		return (a.Revision == b.Revision || undated(a.Revision)) && (a.Queue == b.Queue || a.Queue == "" || b.Queue == "")
	}
	return a.Tag != RevisionTag || a.Revision == b.Revision
}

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

// RefinedRevision adds the fraction of a second that a revision from createdAt lacks, if the envelope has it.
func (s *Subject) RefinedRevision() int64 {
	created, isKnown := s.Job.DueAt()
	if !isKnown || s.Job.Meta.Get("dueAt") != nil || created.Truncate(time.Second).UnixMicro() != s.Revision {
		return s.Revision
	}
	return created.UnixMicro()
}

// undated reports whether a revision only counts replays, because its job has no timestamp.
func undated(revision int64) bool { return revision <= math.MaxInt32 }

// SetRevision gives a job the member of its meta from which a revision follows.
func SetRevision(job *core.Job, revision int64) {
	base := revision - int64(job.Meta.Replayed())
	_ = job.Meta.Set(RevisionKey, strconv.AppendInt(nil, base, 10)) // a number is valid JSON
}

// ResetIdentity makes an envelope that was published before, such as an exported one, a new publish.
func ResetIdentity(job *core.Job) { job.Meta.Delete(RevisionKey, PublishIDKey) }
