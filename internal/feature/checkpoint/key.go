package checkpoint

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"

	"github.com/goconsumer/consumer/core"
)

// keyOf names the checkpoint of a job. An id can be used again, and a job that took another's checkpoint
// would skip work. So the key covers all that tells two publishes apart and that no retry changes.
func keyOf(process string, job *core.Job) string {
	hash := sha256.New()
	meta := &job.Meta
	fmt.Fprintf(hash, "%q %q %d %q %q ", job.ID, job.Type, meta.Replayed(), meta.Get("trackingRev"), meta.Get("publishId"))
	hash.Write(job.Payload)
	return "checkpoint:" + process + ":" + hex.EncodeToString(hash.Sum(nil)[:16])
}

// createdOf returns the time of a job's publish in Unix milliseconds, or 0 if its message has none. It is
// no part of the key, because the engine gives such a job a time when it first rewrites the envelope.
func createdOf(job *core.Job) int64 {
	at, known := job.Created()
	origin := job.Origin()
	if origin != nil {
		at = origin.Timestamp
		known = !at.IsZero()
	}
	if !known {
		return 0
	}
	return at.UnixMilli()
}

// belongsTo reports whether a record is from the same publish as job. Equal messages without a time
// cannot be told apart, so only a job that is known to have run before takes such a record.
func belongsTo(r record, job *core.Job, returned bool) bool {
	if r.created == 0 {
		return returned
	}
	return r.created == createdOf(job)
}
