package core

import (
	"context"
	"fmt"
	"log/slog"
	"time"
)

// This file is the contract between the engine and a broker. A driver implements Driver,
// Source and PublishPort, adds the optional interfaces that its broker supports, and runs the
// conformance suite in core/drivertest.

// Driver opens sources and publishers on one broker URL. It must be safe for concurrent use.
type Driver interface {
	// OpenSource subscribes to b's queue and returns once the subscription works. A
	// *SetupError stops the process with exit code 78; the process manager retries any other
	// error with backoff. n is valid until the source's Close returns.
	OpenSource(ctx context.Context, b Binding, n Notices) (Source, error)
	// OpenPublisher opens a publisher for b's queue.
	OpenPublisher(ctx context.Context, b Binding) (PublishPort, error)
	// Close releases shared resources, such as connections. The caller closes all sources and
	// publishers first.
	Close(ctx context.Context) error
}

// Source is a subscription to one queue. It receives and acknowledges messages.
type Source interface {
	// Capabilities returns the features of this subscription. They may depend on the broker's
	// version, but must not change once the source is open.
	Capabilities() Capabilities

	// Receive blocks until a delivery is available and returns at most max. When ctx is done,
	// it returns any deliveries it has already fetched and a nil error. It is never called
	// concurrently. A *SetupError stops the process; the engine retries any other error with
	// backoff.
	Receive(ctx context.Context, max int) ([]*Delivery, error)

	// Settle applies a batch of decisions asynchronously and takes ownership of the slice. It
	// calls done exactly once per item, from any goroutine, possibly before it returns:
	//
	//	nil          the broker has stored the outcome durably
	//	ErrStale     ownership of the delivery was lost; nothing changed
	//	ErrTooLarge  the broker rejects Next permanently; the engine dead-letters the job
	//	other        the delivery is still owned and unsettled; the engine retries
	//
	// At most Capabilities.SettleBatches batches (one by default) are in flight per source,
	// and no delivery is in two of them.
	Settle(batch []Settlement, done func(i int, err error))

	// Stop stops fetching. Receive returns the buffered deliveries and then no more.
	// Settlement, lease renewal and notices continue until Close.
	Stop(ctx context.Context) error

	// Close requeues unsettled deliveries without counting an attempt or a crash, unsubscribes
	// and waits for the source's goroutines to exit.
	Close(ctx context.Context) error
}

// PublishPort publishes to one queue. It must be safe for concurrent use.
type PublishPort interface {
	// Publish sends msgs and waits for the broker's confirmation. It returns nil if all were
	// stored. Otherwise it returns one error per message, nil for the stored ones. An error
	// means that the message may have been stored, unless it is ErrTooLarge or ErrNotSent, or
	// comes from NotStored.
	//
	// A message that is not on a connection when ctx ends is not sent. The memory of the calls
	// that have returned is bounded, also while the broker is frozen.
	Publish(ctx context.Context, msgs []Message) []error
	// Close waits for publishes in flight and releases the port's resources.
	Close(ctx context.Context) error
}

// Message is an encoded envelope to publish.
type Message struct {
	Body     []byte
	ID       string        // the envelope's jobId
	Type     string        // the envelope's jobType
	Key      string        // see Job.OrderingKey; "" = none
	Priority Priority      // meta.priority, nearest level
	Delay    time.Duration // 0 = now
	// Native is transport-specific data from the dead-letter store on a replay, or nil. A
	// driver that recognizes it restores the producer's message headers and properties.
	Native any
	// Records are the tracking records of the whole publish, or nil. A driver that supplies the tracking store
	// may write them together with the jobs. Any other driver ignores them.
	Records any
}

// Binding holds the queue and process settings of a source or publisher.
type Binding struct {
	Process     string // used in consumer names and logs
	Replica     int    // zero-based
	Queue       string // list, queue or topic
	Concurrency int    // maximum running jobs; determines window and prefetch sizes
	BulkSize    int    // most jobs that share one slot in a bulk call; 0 without bulk handlers
	Priority    PriorityMode
	Ordering    Ordering
	DeadLetters DeadLetterPolicy // limits of the transport's dead-letter queue
	Accept      []string         // guarantees that may be weakened: delay, priority, order, retention
	Timeout     time.Duration    // handler time limit; 0 = none
	Options     any              // driver-specific options; nil = the driver's defaults
	Logger      *slog.Logger     // never nil; has the process attribute
	Content     Content          // whether other programs use the queue in their own format
	// LowerQueues is set only with ContentForeign. See QueueSplitter.
	LowerQueues []string
	// FairBy names the value by which jobs take turns, as Job.KeyBy reads it. It is empty for none.
	FairBy     string
	RetryOrder RetryOrder
	// RetryOrderIsAssumed is set if there is an ordering and the user has chosen no RetryOrder. That is then RetryStrict if
	// the user has asked for the ordering. If the ordering is the broker's default, it is empty, and the driver decides.
	RetryOrderIsAssumed bool
	// OrderBy names the key of OrderingKey in a keyed queue; see Job.OrderingKeyBy.
	OrderBy string
	// StopOnOutage asks for Delivery.Lapsed on every message. A source that closes Lost in time needs none.
	StopOnOutage bool
	// Subscriber is set only for a source.
	Subscriber Subscriber
	// IsTopic means that Queue names a topic of the broker, which copies each message to all its subscribers. A topic has
	// no source, and its messages have no delay. Only a transport with ConfigureTopic gets such a binding.
	IsTopic bool
	// Topics are the topics whose events the process receives beside the jobs of its queue. Each has IsTopic set.
	Topics []Binding

	// parser is set by Parser.Bind if the queue is keyed.
	parser *Parser
}

// Subscriber describes a process to a broker that keeps finished messages, and a position for each group of readers.
type Subscriber struct {
	// MayBeRenamed means that the user has chosen the process's name, and may have changed it.
	MayBeRenamed bool
	// Handlers has a digest of each handler, which a rename does not change.
	Handlers []string
	// Peers are the groups of the config's other processes that read the same messages.
	Peers []string
	// Topics has the Peers that subscribe to each of the process's topics, by the topic's name at the broker.
	Topics map[string][]string
}

// Validate returns a *SetupError if the binding names no queue. Drivers call it
// before they use a binding.
func (b Binding) Validate() error {
	if b.Queue == "" {
		return Setupf("no queue name: set Binding.Queue")
	}
	return nil
}

// OptionsOf returns b.Options as an O, or fallback if it is nil. It returns a *SetupError if
// b.Options is neither an O nor a *O.
func OptionsOf[O any](b Binding, fallback O) (O, error) {
	switch own := b.Options.(type) {
	case nil:
		return fallback, nil
	case O:
		return own, nil
	case *O:
		return *own, nil
	default:
		return fallback, &SetupError{Sentence: fmt.Sprintf("process %s has options of type %T: its transport takes %T", b.Process, own, fallback)}
	}
}

// DeadLetterPolicy limits the length of the transport's dead-letter queue.
type DeadLetterPolicy struct {
	MaxLen int64  // 0 = unlimited
	OnFull OnFull // applies at MaxLen
}

// OnFull is the overflow behaviour of a dead-letter queue.
type OnFull string

const (
	// OnFullStop leaves the delivery unsettled: Settle reports ErrDeadLettersFull.
	OnFullStop OnFull = "stop"
	// OnFullDropOldest drops the oldest dead letter, counts it and logs its ID.
	OnFullDropOldest OnFull = "drop_oldest"
)

// Lane identifies an independent stream of deliveries, such as a partition. A full or paused
// lane never blocks another. A source without lanes uses "".
type Lane string

// Delivery is a message received from the broker. The driver fills it in and the engine only
// reads it. Body must not be reused until the delivery is settled.
type Delivery struct {
	Body    []byte   // nil only for a null value
	Headers []Header // the producer's headers, without those that the broker adds
	Key     string   // ordering key; "" = none
	ID      string   // stable message ID, used if the envelope has no jobId; "" = none
	Ref     string   // stable, human-readable position, such as orders/3/4711; "" = none
	Lane    Lane

	// Route, Timestamp and Properties describe the message as it was first published; see Origin. A
	// driver may leave them out with ContentEnvelopes. They must not change on a redelivery.
	Route      string
	Timestamp  time.Time
	Properties []Header

	// Found is the number of times the message was recovered from a crashed worker, including
	// this delivery.
	Found Count
	// Attempt is the broker's attempt count, or 0 if the envelope carries it.
	Attempt int
	// Deferred and Crashes are set, like Attempt, by drivers that redeliver the body
	// unchanged. They are 0 if the envelope carries the counts.
	Deferred, Crashes int
	// Charged marks a separate delivery of a body stored by Isolate: its crash count already
	// includes this run. It stays set on redelivery, which Found then indicates.
	Charged bool
	// Finished means that a handler has finished the job in a transaction that has committed; see
	// TxFinisher. The job succeeds without a call of its handler.
	Finished bool
	// Returned means that the message may have run before although no crash is counted, as after a lost
	// connection or a settlement with KeepPosition. A store may then have a later checkpoint than its body.
	// It must stay set until the body is replaced.
	Returned bool
	// Foreign means that another program wrote the message, so that a Decoder gets it even if it looks
	// like an envelope.
	Foreign bool
	// Lost is closed when the source loses ownership. Deliveries of one lease or lane share
	// the channel. It is nil if an open source cannot lose ownership.
	Lost <-chan struct{}
	// Lapsed is set for a message that must never run on two workers at once. It is closed shortly before a
	// lease ends that the source could not renew. The handler is then cancelled as after Lost, but the
	// message is still settled: with its result if it has one, and otherwise with VerdictRelease.
	Lapsed <-chan struct{}
	// Native is private to the driver. The engine only checks it for Identifier, TxFinisher, TxRewriter,
	// HoldLimiter, Republisher, CheckpointKeeper and ProgressKeeper.
	Native any
}

// Identifier may be implemented by Delivery.Native to compute the stable message ID lazily.
// The engine calls it only if both the jobId and Delivery.ID are empty.
type Identifier interface{ JobID() string }

// Header is a message header set by the producer. Value keeps its native type.
type Header struct {
	Name  string
	Value any
	// ByBroker marks the history that a broker has added. It is no part of the message's identity.
	ByBroker bool
}

// Count is an exact count or an upper bound.
type Count struct {
	N int
	// Exact is false if dropped connections may have inflated N.
	Exact bool
}

// Verdict is the action that settles a delivery.
type Verdict uint8

// Every driver must support all verdicts.
const (
	// VerdictDone removes the message.
	VerdictDone Verdict = iota + 1
	// VerdictRetry stores Next, due after Delay, then removes the message.
	VerdictRetry
	// VerdictDefer is like VerdictRetry but does not count an attempt.
	VerdictDefer
	// VerdictDead stores Dead in the transport's dead-letter queue, then removes the message.
	VerdictDead
	// VerdictRelease requeues the message immediately, to run next, without counting an
	// attempt or a crash. If Next is set, it replaces the body, to store a checkpoint or to undo
	// the crash that Isolate counted.
	VerdictRelease
)

// Settlement is the engine's decision for one delivery.
type Settlement struct {
	D       *Delivery
	Verdict Verdict
	// Progressed marks a VerdictRelease whose Next has a new checkpoint. Like a retry, it should reset
	// Delivery.Found.
	Progressed bool
	// KeepPosition is set with Progressed for an ordered message of a Republisher. A store has the
	// checkpoint, so the driver should requeue the message in place, and deliver it with Returned set.
	KeepPosition bool
	// Checkpoint is set if Next has a new one that no shared store has, and the Republisher cannot republish.
	// The driver must store it beside the message; see CheckpointKeeper.
	Checkpoint *Checkpoint
	// Next is the envelope for the next delivery. InPlace drivers receive it only when the
	// body must change: for VerdictDefer, which the envelope counts, for a new checkpoint, and after Isolate.
	Next  []byte
	Delay time.Duration // minimum delay for VerdictRetry and VerdictDefer
	Dead  *DeadRecord   // set for VerdictDead
	// StaysFirst is set only in a keyed queue, and for every VerdictRelease there. The job returns to the
	// front of its key, which rests for Delay.
	StaysFirst bool
	// BlocksKey marks a retry or deferral under a strict order. The key counts as blocked until the job has ended.
	BlocksKey bool
}

// Notices is the set of callbacks from a source to its engine. It is safe for concurrent use.
// State and Event do not block.
type Notices interface {
	// State reports whether the source is subscribed and fetching. Paused means that the queue
	// is paused at the broker for all consumers; the engine stops fetching until a later call
	// clears it.
	State(Status)
	// Event reports an event for logs and metrics, such as recovered orphans or dropped dead
	// letters. The engine does not retain it.
	Event(*Event)
	// Revoking announces that the source will give up lanes no later than until. The returned
	// channel is closed when no job from those lanes is running.
	Revoking(lanes []Lane, until time.Time) <-chan struct{}
}

// Status is a source's or an engine's health.
type Status struct {
	Ready  bool
	Paused bool
	Reason string // one sentence, when not ready; names the queue or lane
}

// Support is the level at which a driver supports a feature.
type Support uint8

// Support levels, in ascending order.
const (
	SupportNone     Support = iota // requesting the feature fails at startup
	SupportWeaker                  // weaker guarantees; requires an entry in Binding.Accept
	SupportEmulated                // full guarantees, implemented by the driver
	SupportNative                  // full guarantees, implemented by the broker
)

// Capabilities lists the features of a source. The engine fails at startup if the process
// needs an unsupported one; see CheckCapabilities.
type Capabilities struct {
	Delay          Support
	Priority       Support
	OrderKey       Support
	OrderPartition Support
	OrderQueue     Support
	// CrashCount is the accuracy of Delivery.Found: never set with SupportNone, an upper bound
	// with SupportWeaker, and exact otherwise.
	CrashCount Support
	// AtomicSettle means that storing a retry or dead letter and removing the original are
	// atomic, so an interruption cannot duplicate the job.
	AtomicSettle Support
	// DeadLetterCap means that the transport enforces DeadLetterPolicy.
	DeadLetterCap Support
	// InPlace means that a retry redelivers the same body and the driver counts attempts in
	// Delivery.Attempt. See Settlement.Next for the exceptions.
	InPlace bool
	// SettleBatches is the maximum number of Settle batches in flight; 0 means 1. Raise it if
	// one slow confirmation need not delay the others. Each job then leaves the engine as soon
	// as its own settlement is confirmed.
	SettleBatches int
	// NoPrefetch limits Receive to the number of free slots. Set it if, after a crash, the
	// source cannot distinguish prefetched jobs from running ones.
	NoPrefetch bool
	// FullReceives means that a Receive of a few small jobs leaves none behind, unless it reaches its limit or the queue
	// is keyed. The engine may then pause between the Receives of a busy queue, so that jobs share round trips.
	FullReceives bool
	// Lanes means that deliveries carry a Lane and the source may call Revoking.
	Lanes bool
	// Keyed means that the broker keeps a queue for each key if Binding.IsKeyed; see contract_keyed.go. Such a
	// source supports Binding.FairBy and RetryStrict.
	Keyed bool
	// StrictRetries means that a source which is not Keyed supports RetryStrict by its own means.
	StrictRetries bool
	// Notes describe the source's limitations to operators.
	Notes []string
}

// Isolator is implemented by sources that can durably count a crash in advance, before a
// suspected poison job runs in isolation.
type Isolator interface {
	// Isolate replaces d's stored body with counted, the same job with its crash count incremented, so
	// that recovery after a crash finds the higher count. It returns the delivery to run and settle
	// instead of d. It returns (nil, nil) if the job will arrive as a separate delivery, with Charged
	// set and Found 0. ErrStale has the same meaning as in Settle. After any other error, nothing has
	// changed.
	Isolate(ctx context.Context, d *Delivery, counted []byte) (*Delivery, error)
}

// AloneMarker is implemented by Isolators that return isolated jobs as separate deliveries.
type AloneMarker interface {
	// MarkAlone durably records that d, which has Charged set, is starting its isolated run.
	// Only a crash after this call increments Found. ErrStale has the same meaning as in
	// Settle. After any other error, d must not run.
	MarkAlone(ctx context.Context, d *Delivery) error
}

// Extender is implemented by sources whose deliveries have leases that the
// engine must renew while a handler runs.
type Extender interface {
	// ExtendLease renews the leases of ds for at least LeaseDuration. The engine calls it
	// three times per LeaseDuration.
	ExtendLease(ctx context.Context, ds []*Delivery) []error
	LeaseDuration() time.Duration
}

// Prefetcher is implemented by sources whose broker pushes deliveries ahead of
// Receive. The engine sizes their prefetch by the observed job duration.
type Prefetcher interface {
	// SetPrefetch limits the source to n unsettled deliveries, running ones included.
	// When n is lower than before, the source also requeues the deliveries that
	// Receive has not returned, with no crash counted. It must not block. Calls are
	// infrequent and never concurrent; the first one has n = Binding.Concurrency.
	//
	// It returns false if configuration fixes the prefetch. The engine then neither
	// calls it again nor requeues jobs that wait for a slot.
	SetPrefetch(n int) bool
}

// SlotResizer is implemented by Prefetchers that cap their prefetch by Binding.Concurrency.
type SlotResizer interface {
	// SetSlots replaces Binding.Concurrency with the number of jobs that can run at once,
	// which bulk handlers and Engine.SetConcurrency change. SetPrefetch follows it.
	SetSlots(n int)
}

// SlotLimiter is implemented by sources that may deliver fewer jobs at once than there are slots.
type SlotLimiter interface {
	// MaxSlots returns the limit on unsettled deliveries if it does not follow the concurrency,
	// and otherwise 0. It must not block, and may be called at any time.
	MaxSlots() int
}

// Yielder is implemented by sources whose broker pushes messages before Receive asks for them.
type Yielder interface {
	// Yield requeues the prefetched messages that Receive has not returned and suspends
	// delivery until the next Receive. A paused engine calls it repeatedly, never during a
	// Receive. It must not wait for the broker.
	Yield()
}

// PrefetchReturner is implemented by Yielders whose prefetched messages another worker could run.
type PrefetchReturner interface {
	// ReturnPrefetched is Yield for an engine that waits for a suspected poison job. No other worker may take
	// the returned messages for suspects, or it would stop and return its own.
	ReturnPrefetched()
}

// LanePauser is implemented by sources that can pause individual lanes.
type LanePauser interface {
	PauseLanes(lanes []Lane)
	ResumeLanes(lanes []Lane)
}

// Inspector is implemented by drivers that can report queue statistics.
type Inspector interface {
	Inspect(ctx context.Context, b Binding) (QueueStats, error)
}

// QueuePauser is implemented by drivers that can pause a queue at the broker, for all
// consumers. Their sources report the pause through Notices.State.
type QueuePauser interface {
	// PauseQueue returns once the new state is visible to every consumer.
	PauseQueue(ctx context.Context, b Binding, paused bool) error
}

// QueueStats holds a queue's statistics. A field is nil if the broker does not report it.
type QueueStats struct {
	Ready         *int64
	Delayed       *int64
	InFlight      *int64
	Dead          *int64
	OldestSeconds *float64 // time since the oldest ready job became due; see Job.DueAt
	Lag           *int64
	Paused        *bool // see QueuePauser
	// Counted is 0 unless Ready or Delayed is an estimate. It is then a lower bound of their sum.
	Counted int64
	// Blocked says why no worker can receive some of the ready jobs, if the broker is the cause.
	Blocked string
	// Partitions is the most workers that can receive the ready jobs, or 0 if the broker sets no such limit.
	Partitions int
	// InFlightIsLocal means that the jobs which other OS processes hold are in none of the counts.
	InFlightIsLocal bool
	// Waiting describes those of the ready and in-flight jobs that a limit or circuit breaker holds
	// back. Drivers leave it nil.
	Waiting *Waiting
	// Keys is nil unless the queue is keyed or has a strict order.
	Keys *KeyStats
}
