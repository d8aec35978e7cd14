package consumer

import (
	"time"

	"github.com/goconsumer/consumer/core"
)

// Defer is [DeferAfter] with the retry policy's delay.
//
// Deprecated: Use [DeferAfter], and name the delay.
func Defer(cause error) error { return core.Defer(cause) }

// Postpone is [DeferAfter] without the limit of QueueConfig.MaxDefers.
//
// Deprecated: Use [DeferAfter] with a higher limit, so that no job can wait for ever.
func Postpone(delay time.Duration, cause error) error { return core.Postpone(delay, cause) }
