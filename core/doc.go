// Package core, for plug-in authors, is the contract between the engine and a broker or a message format. It also has the
// engine, the registry and the retry policy. Applications use the module's root package, consumer.
//
// # The contract of a transport
//
// The core decides, and the transport settles. A transport implements three interfaces:
//
//   - A [Driver] is a connection to a broker. For the queue that a [Binding] names, it opens the other two.
//   - A [PublishPort] stores each [Message], and returns when the broker has confirmed it.
//   - A [Source] receives each [Delivery], and later carries out its [Settlement]. It declares its [Capabilities],
//     and reports its health through [Notices].
//
// A settlement has one of five verdicts:
//
//   - [VerdictDone] removes the message.
//   - [VerdictRetry] and [VerdictDefer] store the next envelope with a delay, and then remove the message.
//   - [VerdictDead] stores a [DeadRecord], and then removes the message.
//   - [VerdictRelease] returns the message to its queue.
//
// A message leaves the broker only after its replacement is stored. The engine repeats a settlement that has failed, so a
// repeat must be harmless. These errors tell it more:
//
//   - [ErrStale]: another worker may own the delivery.
//   - [ErrUnavailable]: the broker is down.
//   - [ErrTooLarge] and [NotStored]: the broker has certainly not stored the message.
//   - [Setupf]: no retry can help.
//
// Further interfaces, such as [Inspector], [Extender], [Isolator] and [Prefetcher], are optional. Package transport adds a
// driver to the config file and the command line, and package drivertest is its conformance suite.
// docs/internals/writing-a-transport.md follows an example.
//
// # The contract of a format
//
// A [Decoder] turns the [Origin], another program's message, into a [Job]. Package format adds it to the config file.
//
// # The engine
//
// A transport or a format needs none of the rest. An [Engine] fetches from one source and runs the handlers of a [Registry].
// The [RetryPolicy] turns each result into a [Decision], which the source settles. A [Stage] adds a rule about starting or
// finishing, and an [Event] reports each step.
//
// Delivery is at least once, so handlers must be idempotent. Those of a registry have [Fail], [Discard], [RetryAfter], [DeferAfter],
// [JobFrom], [Stopping] and [PublisherFrom]. In package consumer, the last is ClientFrom, and the others have the same names.
package core
