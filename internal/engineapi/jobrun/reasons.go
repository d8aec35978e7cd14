package jobrun

import "time"

// ReasonCancelled is the Event.Reason of a job discarded because it was cancelled.
const ReasonCancelled = "cancelled"

// ReasonSpared is the Event.Reason of a failed run whose job keeps its attempt, as behind an open
// circuit breaker. Its outcome is OutcomeRequeued, like that of any other retry.
const ReasonSpared = "spared"

// ReasonPostponed is the Event.Reason of a job deferred by jobresult.Postpone, or by the engine for a core.Wait.
const ReasonPostponed = "postponed"

// ReasonHeld is the Decision.Reason of a job that is held in place of becoming a dead letter.
const ReasonHeld = "held"

// HoldDelay is the delay of a held job.
const HoldDelay = 100 * 365 * 24 * time.Hour

// IsHold reports whether a retry with this much delay left is a held job.
func IsHold(delay time.Duration) bool { return delay > HoldDelay/2 }

// ReasonReleased is the Decision.Reason of a retry whose error text is exactly "released". The retry uses an attempt, but
// does not count as a failure. For example, a handler returns that error when another job holds a lock that it needs.
const ReasonReleased = "released"

// Dead-letter reasons. A message that the broker dead-lettered has the broker's reason
// instead.
const (
	ReasonFailed       = "failed"
	ReasonExhausted    = "exhausted"
	ReasonUnregistered = "unregistered"
	ReasonMalformed    = "malformed"
	ReasonCrashed      = "crashed"
	ReasonTooLarge     = "too_large"
)
