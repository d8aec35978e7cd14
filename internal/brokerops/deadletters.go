package brokerops

import "github.com/goconsumer/consumer/core"

// DeadLetterHost is implemented by drivers that can keep the dead letters of a
// process on another transport (dead_letter.driver: redis_list).
type DeadLetterHost interface {
	// HostDeadLetters returns the sink for b's queue, which is also a deadletter.Store.
	// It ignores b.Options. dropped is called for entries removed by on_full: drop_oldest.
	HostDeadLetters(b core.Binding, prefix string, dropped func(n int, ids []string)) (core.DeadSink, error)
}
