package keyqueue

import (
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/slicex"
	"github.com/goconsumer/consumer/internal/engineapi/jobrun"
)

// HeldPage is the most jobs that one call of core.RetryHolder.HeldRetries returns. The next call continues
// after them.
const HeldPage = 500

// Held is the core.Delivery.Native of a job for which its key rests. K identifies the key at the broker.
type Held[K any] struct {
	Key K
	// Blocks is the rest that is left, or 0 if a limit has caused it.
	Blocks time.Duration
}

// BlocksKeyFor lets the engine end the blocks of an earlier setting.
func (h Held[K]) BlocksKeyFor() time.Duration { return h.Blocks }

// NextOffset returns where that call continues. A page also ends early at a few megabytes.
func NextOffset(offset int, page []*core.Delivery) int {
	const largePage = 1 << 20
	size := slicex.Sum(page, func(d *core.Delivery) int { return len(d.Body) })
	if len(page) < HeldPage && size < largePage {
		return 0
	}
	return offset + len(page)
}

// JobID returns the id in an envelope, or "".
func JobID(envelope []byte) string {
	job, err := core.DecodeAny(envelope)
	if err != nil {
		return ""
	}
	return job.ID
}

// DelayOutsideKey returns the delay of a retry that does not stay first in its key. A job that was filed before its
// queue had an ordering cannot be held there, so it is filed again at once.
func DelayOutsideKey(item *core.Settlement) time.Duration {
	if item.BlocksKey && jobrun.IsHold(item.Delay) {
		return 0
	}
	return item.Delay
}

// RetryHold is RetryStrict with EngineConfig.HoldFailed. It is for settings, and never in a Binding.
const RetryHold core.RetryOrder = "hold"
