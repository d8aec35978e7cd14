package core

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/goconsumer/consumer/internal/engineapi/orderrules"
)

// This file is the contract for keyed queues; see Capabilities.Keyed.
//
// The broker files each due job under its key, and the keys that have jobs take turns. The jobs without a
// key share the key "" and keep no order. A key can rest: it then has no turn until a given time.
//
// With OrderingKey, a key gets its next turn only when the jobs of its previous one are settled. A turn has
// one job with RetryStrict. Otherwise it may have the key's first few jobs, in one Receive.

// RetryOrder says whether the later jobs of an ordering key wait for a retry.
type RetryOrder string

// In a Binding, the zero value is RetryRelaxed; but see Binding.RetryOrderIsAssumed.
const (
	RetryRelaxed RetryOrder = "relaxed" // later jobs overtake a retry
	RetryStrict  RetryOrder = "strict"  // later jobs wait until it has finished
)

// maxKeyBytes is the length of the longest key that a broker stores. Longer keys are hashed.
const maxKeyBytes = 200

// KeyLimiter is implemented by the sources of keyed queues.
type KeyLimiter interface {
	// LimitKeys sets how many further jobs of some keys the source may deliver. It passes over a key
	// that has used up its number. The map replaces the previous one and belongs to the source.
	// LimitKeys must not block, and applies to a Receive in progress.
	LimitKeys(remaining map[string]int)
}

// KeyStats describes the keys of a keyed queue. With thousands of keys, a list may miss one.
type KeyStats struct {
	Largest []KeyBacklog `json:"largest" nullable:"false" doc:"Up to 10 keys, most jobs first."`
	Oldest  []KeyBacklog `json:"oldest" nullable:"false" doc:"Up to 10 keys, oldest job first."`
	Blocked []BlockedKey `json:"blocked" nullable:"false" doc:"Up to 10 keys whose first job waits for a retry, a deferral or an operator. Those that hold up jobs come first."`
	// BlockedKeys counts all blocked keys.
	BlockedKeys int64 `json:"blocked_keys"`
}

// KeyBacklog describes the jobs that wait under one key.
type KeyBacklog struct {
	Key           string  `json:"key" doc:"Empty for the jobs without a key."`
	Jobs          int64   `json:"jobs"`
	OldestSeconds float64 `json:"oldest_seconds" doc:"Time since the oldest of them became due."`
}

// BlockedKey is an ordering key whose later jobs wait for a job that has failed or is deferred.
type BlockedKey struct {
	Key     string  `json:"key"`
	JobID   string  `json:"job_id" doc:"The job that blocks the key."`
	Behind  int64   `json:"behind" doc:"The jobs that wait for it."`
	Seconds float64 `json:"seconds" doc:"Time since its first failure or deferral. On a broker with partitions, since its publish."`
	Held    bool    `json:"held,omitempty" doc:"The job has failed for good, and waits for an operator under retry_order: hold."`
}

// IsKeyed reports whether b asks for an order per key or for fairness between keys.
func (b Binding) IsKeyed() bool { return b.Ordering == OrderingKey || b.FairBy != "" }

// KeyOf returns the key under which a message is filed, and its due time if it has one. A message that
// is no job has the key "". The only error is ErrDecodeLater, which does not occur with FairBy.
func (b Binding) KeyOf(ctx context.Context, d *Delivery) (key string, due time.Time, err error) {
	parser := b.parser
	if parser == nil {
		parser = &Parser{Queue: b.Queue}
	}
	job, _, err := parser.parse(ctx, d)
	if errors.Is(err, ErrDecodeLater) && b.FairBy == "" {
		return "", due, err
	}
	if job == nil {
		return "", due, nil
	}
	created, known := job.DueAt()
	if known {
		due = created
	}
	return b.KeyOfJob(job), due, nil
}

// KeyOfJob returns the key under which a job is filed.
func (b Binding) KeyOfJob(job *Job) string {
	if b.FairBy != "" {
		return storedKey(job.KeyBy(b.FairBy))
	}
	return storedKey(job.OrderingKeyBy(b.OrderBy))
}

// storedKey returns a key that any broker can store as text. Different keys stay different.
func storedKey(key string) string {
	if len(key) <= maxKeyBytes && utf8.ValidString(key) && !strings.Contains(key, "\x00") {
		return key
	}
	const kept = 64
	start := strings.ReplaceAll(key[:min(len(key), kept)], "\x00", "")
	sum := sha256.Sum256([]byte(key))
	return strings.ToValidUTF8(start, "") + "…" + hex.EncodeToString(sum[:])
}

// checkKeys returns a *SetupError if b asks for fairness or keys that it cannot have.
func checkKeys(b Binding, c Capabilities, transport string) error {
	settings := orderrules.Settings{
		Ordering: string(cmp.Or(b.Ordering, OrderingNone)), HasFairBy: b.FairBy != "", HasOrderBy: b.OrderBy != "",
		HasPriorities: b.Priority == PriorityLevels, IsKeyed: c.Keyed,
	}
	if b.RetryOrder == RetryStrict && !b.RetryOrderIsAssumed {
		settings.StrictRetries = string(RetryStrict)
	}
	if conflict := orderrules.Check(settings, "transport "+transport); conflict != nil {
		return SetupKeyf(conflict.Key, "process %s: %s %s", b.Process, conflict.Key, conflict.Text)
	}
	return nil
}

// checkRetryOrder returns a *SetupError if later jobs would overtake a retry, and the user has not agreed to that.
func checkRetryOrder(b Binding, c Capabilities, transport string) error {
	isStrict := b.RetryOrder == RetryStrict
	canBlock := c.Keyed || c.InPlace || c.StrictRetries
	losesOrder := b.Ordering == OrderingQueue || (isStrict && !canBlock)
	switch {
	case b.RetryOrderIsAssumed && losesOrder && !slices.Contains(b.Accept, "order"):
		return SetupKeyf("retry_order", "process %s: on transport %s, later jobs overtake a retry under ordering: %s; set retry_order: relaxed if they may, or choose another transport",
			b.Process, transport, b.Ordering)
	case isStrict && !b.RetryOrderIsAssumed && !canBlock:
		return SetupKeyf("retry_order", "process %s: transport %s does not support retry_order: strict; use relaxed, or choose another transport", b.Process, transport)
	}
	return nil
}
