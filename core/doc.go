// Package core, for plug-in authors, defines jobs and handlers, and runs them against any broker.
//
// # Handler authors
//
// Use the module's root package, consumer. It has the functions of this package that a handler needs,
// under the same names: [Fail], [Discard], [RetryAfter], [DeferAfter], [JobFrom] and [Stopping]. Its
// Worker takes the place of a [Registry], and its ClientFrom that of [PublisherFrom].
//
// # Driver authors
//
// Implement [Driver], [Source] and [PublishPort], declare [Capabilities], and run
// the conformance suite in package drivertest. Further interfaces, such as
// [Inspector] and [Prefetcher], are optional.
//
// # Hosts
//
// An [Engine] fetches from one [Source], runs handlers, turns each result into a
// [Decision] and has the driver settle it. It reports every step as an [Event].
// Most programs do not create engines themselves: they use the module's root
// package or package processes.
//
// Delivery is at least once, so handlers must be idempotent.
package core
