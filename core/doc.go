// Package core defines jobs and handlers, and runs them against any broker. It has
// three audiences.
//
// # Handler authors
//
// Register functions in a [Registry] with [Handle]. A handler returns nil for
// success and any error for a retry; [Fail], [Discard], [Defer] and [RetryAfter]
// choose other outcomes. [JobFrom] returns the current [Job], and [PublisherFrom]
// publishes follow-up jobs. Package coretest runs handlers without a broker.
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
