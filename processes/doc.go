// Package processes, for applications, supervises named consumer processes. It starts their engines, restarts
// failed ones, shuts them down gracefully and reports their status.
//
// A process consumes one queue on one transport, with one engine per replica. Each replica has
// its own supervision loop:
//
//	starting ──subscribed──► running ──crash──► retrying ──backoff──► running
//	   │                                           └──Restart.Limit──► failed
//	   ├──broker unreachable──► retrying (indefinitely, unless GiveUpAfter is set)
//	   └──setup error──► failed          any ──stop──► stopping ──► stopped
//
// A general supervisor such as thejerf/suture does not fit. It has one kind of failure, tracks
// one decaying failure rate per tree and never gives up on a single service. Here a broker
// outage is not a crash, a setup error is permanent, and processes fail independently.
package processes
