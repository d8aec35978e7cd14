package consumer

import (
	"errors"
	"fmt"
	"strconv"
	"time"
	"unicode/utf8"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/host/jobrequest"
)

// PublishOption sets a property of one job. If two set the same property, the later wins.
// An option that the queue cannot honour makes publishing fail with [ErrInvalid].
type PublishOption func(*draft) error

// draft is a job while its options are applied.
type draft struct {
	core.Outgoing
	// What options need to know of the queue.
	isOrdered, hasState, hasIdempotencyTTL bool
	limitsAttempts                         bool // set by Attempts
	// isInDefine is true while the options of Define are applied, which may set retry.
	isInDefine bool
	retry      *RetryPolicy
}

// The priority levels, in the order in which they run.
const (
	Critical = core.PriorityCritical
	High     = core.PriorityHigh
	Medium   = core.PriorityMedium
	Normal   = core.PriorityNormal
	Low      = core.PriorityLow
)

// Delay runs the job no earlier than delay from now. Zero or less means now.
func Delay(delay time.Duration) PublishOption {
	return func(d *draft) error {
		d.Delay = max(delay, 0)
		return nil
	}
}

// At runs the job no earlier than t. A time in the past means now.
func At(t time.Time) PublishOption {
	return func(d *draft) error { return Delay(time.Until(t))(d) }
}

// Priority runs the job before those of lower levels. The queue needs
// QueueConfig.Priorities, or priority: levels in the config file.
func Priority(level core.Priority) PublishOption { return Meta("priority", level.String()) }

// Key runs jobs with the same key in the order in which they were published. The queue
// needs an ordering, which Kafka has by default; see QueueConfig.Ordering. An event of a topic carries its key in any case.
func Key(key string) PublishOption {
	return func(d *draft) error {
		switch {
		case key == "":
			return errors.New("the key is empty")
		case !d.isOrdered:
			return errors.New("the queue keeps no order, so the key would be ignored: set QueueConfig.Ordering, or ordering in the config file")
		}
		return d.Job.Meta.Set("partitionKey", key)
	}
}

// ID replaces the generated job id. It does not by itself prevent duplicates. Any UTF-8 text is
// accepted. REST addresses an id that is not a usable path segment, such as "..", as /jobs/-?id=ID.
func ID(id string) PublishOption {
	return func(d *draft) error {
		if id == "" || !utf8.ValidString(id) {
			return fmt.Errorf("the job id %q is empty or not UTF-8", id)
		}
		d.Job.ID = id
		return nil
	}
}

// Attempts limits how often the job runs, including the first run. It can only lower the
// limit of the retry policy.
func Attempts(n int) PublishOption {
	return func(d *draft) error {
		d.limitsAttempts = true
		d.Job.MaxAttempts = n
		return nil
	}
}

// Timeout replaces the queue's handler timeout for each attempt of the job.
func Timeout(limit time.Duration) PublishOption {
	return func(d *draft) error {
		if limit < time.Millisecond {
			return fmt.Errorf("the timeout must be at least 1ms, not %s", limit)
		}
		return d.Job.Meta.Set("timeoutMs", limit.Milliseconds())
	}
}

// Deadline discards the job instead of starting an attempt after t.
func Deadline(t time.Time) PublishOption { return Meta("deadline", t.UnixMilli()) }

// Meta sets a member of the job's meta object, such as a tenant id, to value as JSON.
func Meta(key string, value any) PublishOption {
	return func(d *draft) error { return jobrequest.SetMeta(d.Job, key, value) }
}

// keyText escapes a key that is not UTF-8, such as a hash. JSON would turn all its invalid bytes into
// one character, and make different keys equal.
func keyText(key string) string {
	if utf8.ValidString(key) {
		return key
	}
	return strconv.QuoteToASCII(key)
}

// checkDraft validates the combination of all options.
func checkDraft(d *draft, publishers *host.Publishers, process *config.Process) error {
	if d.limitsAttempts && (process.Topic == nil || d.Job.MaxAttempts < 1) { // Each subscriber of a topic has its own limit.
		policy, err := host.RetryPolicy(process)
		if err != nil {
			return err
		}
		if d.retry != nil {
			policy.Retry = inheritRetry(*d.retry, policy.Retry)
		}
		if n, limit := d.Job.MaxAttempts, policy.MaxAttempts(d.Job.Type); n < 1 || n > limit {
			return fmt.Errorf("attempts must be between 1 and %d, not %d: the limit is QueueConfig.Retry.MaxAttempts, or retry.max_attempts in the config file, unless Define has consumer.Retry", limit, n)
		}
	}
	if host.CheckPriority(process, d.Job) != nil {
		return errors.New("the queue ignores priorities: set QueueConfig.Priorities, or priority: levels in the config file")
	}
	if deadline, set := d.Job.Meta.Deadline(); set && time.Until(deadline) <= d.Delay {
		return fmt.Errorf("the deadline %s is before the job is due, so it would never run", deadline.UTC().Format(time.RFC3339))
	}
	return publishers.CheckOptions(process, d.Outgoing)
}
