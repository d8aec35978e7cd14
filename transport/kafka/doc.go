// Package kafka, for applications, is the transport for Apache Kafka. A queue is a topic, and a process is a
// consumer group with its own retry and dead-letter topics. It can read several topics instead; see [Options].
//
// Create a driver with [Open] or [NewFromOptions], or add [Transport] to a program that
// reads a config file. Delivery is at least once, optionally ordered by key or partition.
// Priorities are not supported.
//
// docs/reference/kafka.md covers URLs, topics, permissions and limits, and
// docs/internals/kafka.md the algorithms.
package kafka
