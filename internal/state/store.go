// Package state implements idempotency, unique publishing and rate limits on a store that
// hosts share. Schedules keep their position in the same store.
package state

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"time"

	"github.com/goconsumer/consumer/core"
)

// Store is safe for concurrent use. Each operation is atomic per key and uses the store's clock.
type Store interface {
	// Acquire leases each free key to its claim's owner, or renews that owner's lease.
	Acquire(ctx context.Context, lease time.Duration, claims ...Claim) ([]Status, error)
	// Finish marks each key done for its claim's TTL, unless it is done already. With a
	// TTL of 0 it frees the key, if the owner still holds it.
	Finish(ctx context.Context, claims ...Claim) error
	// Advance raises a number that starts at 0 to at least value, and returns the number.
	Advance(ctx context.Context, key string, value int64) (int64, error)
	// Reserve books the next start time of a rate limit and returns the wait until then. If
	// that exceeds rate.MaxWait, ok is false and wait says when to ask again.
	Reserve(ctx context.Context, key string, rate Rate) (wait time.Duration, ok bool, err error)
}

// Claim is one owner's request for a key.
type Claim struct {
	Key   string
	Owner string        // unique to the request
	JobID string        // for Finish
	TTL   time.Duration // for Finish
}

// Status is the result of Acquire. If neither flag is set, another owner holds the key.
type Status struct {
	Acquired bool
	Done     bool
	JobID    string // that marked the key done
}

// Rate holds the parameters of the generic cell rate algorithm (GCRA).
//
// A store keeps two times per key: the next start, and the next retry to propose.
// Proposals are one interval apart, so refused jobs return at the rate at which they can
// run. A proposal reserves nothing, so jobs that return late cannot exceed the rate.
type Rate struct {
	Interval  time.Duration // between two starts
	Tolerance time.Duration // how far starts may run ahead of that pace
	MaxWait   time.Duration
}

// retryHorizon bounds how far a proposed retry lies beyond the next start. After this time,
// a purged backlog or a raised limit no longer delays any job.
const retryHorizon = 15 * time.Minute

// The value of a claimed key is one of these prefixes, followed by the owner or the job id.
const (
	leasedPrefix = "L"
	donePrefix   = "D"
)

func statusOf(value string, c Claim) Status {
	if value != "" && value[:1] == donePrefix {
		return Status{Done: true, JobID: value[1:]}
	}
	return Status{Acquired: value == leasedPrefix+c.Owner}
}

// Key names the state of one feature in a scope, such as a process. The value is hashed
// because it comes from a job and may be long or private.
func Key(feature, scope, value string) string {
	sum := sha256.Sum256([]byte(value))
	return feature + ":" + scope + ":" + hex.EncodeToString(sum[:16])
}

// metaText returns a member of meta as text, so that 7 and "7" are one key. A missing or
// null member is empty.
func metaText(job *core.Job, name string) string {
	switch raw := job.Meta.Get(name); {
	case raw == nil || string(raw) == "null":
		return ""
	case raw[0] == '"':
		return job.Meta.String(name)
	default:
		return string(raw)
	}
}
