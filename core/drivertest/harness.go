package drivertest

import (
	"testing"
	"time"

	"github.com/goconsumer/consumer/core"
)

// Harness connects the conformance suite to a broker. Its methods are called concurrently and
// report failures with t.Fatal.
type Harness interface {
	// Binding returns a binding for a new, empty queue. It sets the driver's Options,
	// preferably with short leases to keep the suite fast, and may set Ordering or FairBy; most cases
	// publish jobs without keys. The suite fills in the other fields.
	Binding(t testing.TB) core.Binding
	// Open returns a driver that simulates a separate OS process: it shares only the broker
	// with other drivers. The suite closes it.
	Open(t testing.TB) core.Driver
	// Crash simulates SIGKILL of d's process. Nothing is requeued, and no later call on d may
	// affect the broker: its methods fail or block until their context is done. The suite
	// still closes its sources, which must not block.
	Crash(t testing.TB, d core.Driver)
	// Held returns the contents of a queue and leaves them there. It should bypass the driver
	// where possible. It may raise the delivery counts of a broker that cannot browse.
	Held(t testing.TB, b core.Binding) Held
	// Limits returns the driver's documented bounds.
	Limits() Limits
}

// Limits holds a driver's timing and prefetch bounds. The suite adds no margin, so allow for a
// loaded machine.
type Limits struct {
	// Late is the maximum lateness of a delayed job.
	Late time.Duration
	// Recovery is the maximum time until a crashed worker's jobs are redelivered, including
	// lease expiry.
	Recovery time.Duration
	// Prefetch is the number of messages that a source may buffer ahead of Receive.
	Prefetch int
	// Unordered means that the driver guarantees no order, even for requeued messages.
	Unordered bool
	// Patience is the timeout of all other waits; default 10s.
	Patience time.Duration
}

// Cutter is implemented by a harness that can drop one driver's connections without stopping
// the driver or the broker.
type Cutter interface {
	Cut(t testing.TB, d core.Driver)
}

// Outage is implemented by a harness that can make the broker temporarily unreachable for one
// driver.
type Outage interface {
	Down(t testing.TB, d core.Driver)
	Up(t testing.TB, d core.Driver)
}

// Freezer is implemented by a harness that can keep the broker from reading one driver's requests
// until Thaw, while the connections stay open.
type Freezer interface {
	Freeze(t testing.TB, d core.Driver)
	Thaw(t testing.TB, d core.Driver)
}

// Expirer is implemented by a harness that can revoke all deliveries of a running driver, as
// if its lease had expired.
type Expirer interface {
	Expire(t testing.TB, d core.Driver)
}

// ReplyLoser is implemented by a harness that can drop the reply to a driver's next settlement
// after the broker has applied it.
type ReplyLoser interface {
	LoseReply(t testing.TB, d core.Driver)
}

// Balancer is implemented by a harness whose broker may still move work to a source after it is
// ready. AwaitBalanced returns when no such move is pending.
type Balancer interface {
	AwaitBalanced(t testing.TB, b core.Binding)
}

// bubbler is implemented by a harness with an in-process broker. Bubble runs each case,
// usually in synctest.Test, with a new harness and broker.
type bubbler interface {
	Bubble(t *testing.T, test func(t *testing.T, h Harness))
}
