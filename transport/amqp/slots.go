package amqp

import "github.com/goconsumer/consumer/core"

var _ core.SlotLimiter = (*source)(nil)

// MaxSlots implements core.SlotLimiter. The engine does not resize the prefetch of an ordered queue.
func (s *source) MaxSlots() int {
	if s.adaptive && s.binding.Ordering == core.OrderingNone {
		return 0
	}
	return s.prefetch()
}
