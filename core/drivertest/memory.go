package drivertest

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/goconsumer/consumer/core"
)

// Memory is an in-memory broker for tests. It simulates the kind of broker that its Shape
// describes, keeps durable state across client crashes, and supports fault injection (Inject,
// Down, Cut, Crash, Expire, Pause). It has no permanent goroutine and works on both the real
// clock and that of testing/synctest.
type Memory struct {
	shape Shape

	mu      sync.Mutex // guards everything below and in the broker's queues, sources and claims
	queues  map[string]*queue
	faults  []*fault
	down    bool
	lastSeq int64
}

// Shape selects the broker semantics that a Memory simulates.
type Shape struct {
	Name string
	// InPlace makes a retry keep the message's body and identity. The broker counts attempts,
	// and the delay is a visibility timeout.
	InPlace bool
	// Lease is how long a source owns a delivery without renewing it; 0 = as long as the
	// source lives.
	Lease time.Duration
	// Recovery is the time from a source's crash to redelivery, if Lease is 0.
	Recovery time.Duration
	// Partitions is the number of lanes. Messages are assigned by key, each partition has one
	// owner, and progress is a committed offset plus the finished offsets above it.
	Partitions int
	// Drain is the time allowed to finish the jobs of a revoked lane.
	Drain time.Duration
	// Window is the maximum number of unsettled deliveries per lane.
	Window int
	// CrashCount is SupportNone, SupportNative or SupportWeaker. With the last, a dropped
	// connection also revokes unleased deliveries and counts as a crash.
	CrashCount core.Support
	// Priority enables delivery in priority order.
	Priority bool
	// SettleBatches is as in core.Capabilities.
	SettleBatches int
	// MaxSize is the maximum body size in bytes; 0 = unlimited.
	MaxSize int
	// Keyed enables keyed queues; see core.Capabilities.Keyed. It excludes InPlace, Lease and Partitions.
	Keyed bool
}

// Republishing is a list broker with atomic settlement and exact crash counts, like Redis.
func Republishing() Shape {
	return Shape{Name: "republishing", Recovery: time.Second, CrashCount: core.SupportNative, Priority: true}
}

// upperBoundShape is a broker that requeues deliveries when a connection drops and counts that as a
// crash, like RabbitMQ.
func upperBoundShape() Shape {
	return Shape{Name: "upper bound", CrashCount: core.SupportWeaker, Priority: true, SettleBatches: 4}
}

// inPlaceShape is a broker that redelivers the same message and counts attempts, like NATS.
func inPlaceShape() Shape {
	return Shape{Name: "in place", InPlace: true, Recovery: time.Second, CrashCount: core.SupportNative}
}

// leasedShape is a broker with per-delivery leases and in-place retries, like SQS.
func leasedShape() Shape {
	return Shape{Name: "leased", InPlace: true, Lease: 3 * time.Second, CrashCount: core.SupportWeaker}
}

// lanesShape is a log broker with partitions that move between members, like Kafka.
func lanesShape() Shape {
	return Shape{
		Name: "lanes", Partitions: 4, Recovery: time.Second, Drain: 2 * time.Second, Window: 64,
		CrashCount: core.SupportNative,
	}
}

// Shapes returns all predefined shapes.
func Shapes() []Shape {
	return []Shape{Republishing(), upperBoundShape(), inPlaceShape(), leasedShape(), lanesShape()}
}

// NewMemory returns an empty broker. Queues are created on first use.
func NewMemory(shape Shape) *Memory {
	return &Memory{shape: shape, queues: map[string]*queue{}}
}

// Open returns a driver that simulates a separate OS process.
func (m *Memory) Open() *MemoryDriver { return &MemoryDriver{m: m} }

// Capabilities returns the capabilities of the broker's sources.
func (m *Memory) Capabilities() core.Capabilities {
	c := core.Capabilities{
		Delay:         core.SupportNative,
		CrashCount:    m.shape.CrashCount,
		AtomicSettle:  core.SupportNative,
		DeadLetterCap: core.SupportNative,
		InPlace:       m.shape.InPlace,
		SettleBatches: m.shape.SettleBatches,
		Lanes:         m.shape.Partitions > 0,
		Keyed:         m.shape.Keyed,
		FullReceives:  m.shape.Partitions == 0,
	}
	if c.Keyed {
		c.OrderKey = core.SupportNative
	}
	if m.shape.Priority {
		c.Priority = core.SupportNative
	}
	if c.Lanes {
		c.OrderKey = core.SupportNative
		c.OrderPartition = core.SupportNative
	}
	return c
}

// queue returns the named queue, creating it if needed. The caller holds m.mu.
func (m *Memory) queue(name string) *queue {
	q := m.queues[name]
	if q == nil {
		q = newQueue(m, name)
		m.queues[name] = q
	}
	return q
}

func (m *Memory) nextSeq() int64 {
	m.lastSeq++
	return m.lastSeq
}

// MemoryDriver is a client of a Memory. Drivers share only the broker.
type MemoryDriver struct {
	m       *Memory
	sources []*source // guarded by m.mu
	crashed bool      // guarded by m.mu
}

var (
	_ core.Driver    = (*MemoryDriver)(nil)
	_ core.Inspector = (*MemoryDriver)(nil)
)

// Errors caused by injected faults.
var (
	errDown      = errors.New("broker is down")
	errCut       = errors.New("connection was cut")
	errReplyLost = errors.New("reply was lost")
	errCrashed   = errors.New("this process has crashed")
)

// OpenSource subscribes at once; it fails while the broker is down.
func (d *MemoryDriver) OpenSource(ctx context.Context, b core.Binding, n core.Notices) (core.Source, error) {
	if err := d.m.checkFaults(ctx, OpOpen); err != nil {
		return nil, err
	}
	s := d.subscribe(b, n)
	s.report(core.Status{Ready: true})
	return s.withOptionalInterfaces(), nil
}

func (d *MemoryDriver) subscribe(b core.Binding, n core.Notices) *source {
	d.m.mu.Lock()
	defer d.m.mu.Unlock()
	s := &source{m: d.m, d: d, q: d.m.queue(b.Queue), binding: b, notices: n, closing: make(chan struct{}), paused: map[core.Lane]bool{}}
	d.sources = append(d.sources, s)
	s.q.join(s)
	return s
}

// OpenPublisher opens a port on b's queue.
func (d *MemoryDriver) OpenPublisher(ctx context.Context, b core.Binding) (core.PublishPort, error) {
	if err := b.Validate(); err != nil {
		return nil, err
	}
	if err := d.m.checkFaults(ctx, OpOpen); err != nil {
		return nil, err
	}
	return &port{d: d, binding: b}, nil
}

// Close is a no-op, because the driver owns no shared resources.
func (d *MemoryDriver) Close(context.Context) error { return nil }

// Inspect returns the statistics of b's queue.
func (d *MemoryDriver) Inspect(ctx context.Context, b core.Binding) (core.QueueStats, error) {
	if err := d.m.checkFaults(ctx, OpInspect); err != nil {
		return core.QueueStats{}, err
	}
	held := d.m.Held(b.Queue)
	count := func(n int) *int64 { return new(int64(n)) }
	stats := core.QueueStats{
		Ready: count(len(held.Ready)), Delayed: count(len(held.Delayed)),
		InFlight: count(len(held.InFlight)), Dead: count(len(held.Dead)),
	}
	if len(held.Ready) > 0 {
		stats.OldestSeconds = new(d.m.oldest(b.Queue).Seconds())
	}
	if d.m.isKeyed(b) {
		d.m.mu.Lock()
		defer d.m.mu.Unlock()
		d.m.queue(b.Queue).addKeyStats(b, &stats)
	}
	return stats, nil
}
