// Package tier, for plug-in authors, implements arbitrary delays on brokers that cannot order messages by due
// time. It needs only fixed-delay queues (tiers) and unacknowledged deliveries.
//
// A job is stored in the largest tier that does not exceed its remaining delay
// ([Ladder.Place]). All messages in a tier wait equally long, so there is no head-of-line
// blocking. When the tier's delay has passed, the job is placed again. Once less than the
// smallest tier remains, the consumer of the delay queue holds the job unacknowledged in a
// [Window] and forwards it at its due time, with millisecond precision.
//
//	               ┌──── at least one tier remains ────────┐
//	               ▼                                       │
//	delay ──► tier 24h, 1h, 10m, 1m, 10s ──► delay queue ──┘
//	  │                                      ▲   │ Window: held until due
//	  └── shorter than the smallest tier ────┘   └──► runs
//
// If each tier is at most six times the previous one, a job takes a few hops per tier, plus
// one for each multiple of the largest tier in its delay. A hop stores the job before it
// acknowledges it, so an interruption can duplicate a job but never lose it. Jobs are never
// early; each driver documents their maximum lateness.
package tier
