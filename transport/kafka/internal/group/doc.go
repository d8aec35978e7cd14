// Package group consumes jobs and retries with a consumer group.
//
// Jobs finish out of order, so each offset commit carries metadata about the records above the
// committed offset (see package offsets). A record passes through these states:
//
//	fetched ─► delayed or blocked ─► ready ─► in flight ─► finished ─► committed
//	poll.go    delay.go, strict.go   dispatch.go           settle.go   commit.go
//
// Source.mu guards a source with all its members, partitions and entries. Methods whose names
// end in Locked require it, as do all methods of partition and entry, except restore
// and JobID.
//
// The lock order is member.commitMu, Source.mu, then the lock of Source.delayed. Two kinds of
// outside calls are made under Source.mu: settlement callbacks, which only record their
// result, and ResumeFetchPartitions, whose lock the client never holds during a callback.
//
// The source matches a topic pattern itself. Under protocol next, the broker would evaluate the
// client's regular expression, without the driver's exclusions.
//
// The client's hooks do not show a heartbeat's error code, so any answer renews a session. A
// former coordinator that is cut off together with a host can therefore delay the lapse.
package group
