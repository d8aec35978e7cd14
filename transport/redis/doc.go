// Package redis, for applications, is the transport for Redis and Valkey: standalone, Sentinel or Cluster.
//
// Create a driver with [Open], [NewFromClient] or [NewFromOptions], or add [Transport] to
// a program that reads a config file. Delivery is at least once and unordered. Delays,
// priorities and dead letters are supported.
//
// docs/reference/redis.md covers URLs, keys, permissions and limits, and
// docs/internals/redis.md the algorithms.
package redis
