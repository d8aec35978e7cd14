// Package eventkind lists the kinds of core.Event. Package core exports those that any driver may report.
package eventkind

// Kind says what an event is about.
type Kind uint8

// The kinds, each with the fields of core.Event that it sets.
const (
	Started          Kind = iota + 1 // a handler is about to run: Job, Wait
	Finished                         // a decision is durable: Job (nil when malformed; IDs has the dead letter's id), Outcome, Cost, Wait, …
	Expired                          // meta.deadline passed; Finished (discarded) follows
	TimedOut                         // a handler was cancelled by its time limit
	Stuck                            // a handler ignored its cancellation: Stack
	StuckReturned                    // a stuck handler returned and its result was ignored: Outcome, if it succeeded
	Panicked                         // a handler panicked: Err, Stack
	Stale                            // a settlement was dropped because ownership of the job was lost
	SettleError                      // a settlement failed and will be retried: Err, N failures
	Redelivered                      // unacknowledged deliveries were recovered: Cause, N, IDs
	Suspect                          // a suspected poison job will run in isolation: Job, N recoveries
	DeadOverflow                     // dead letters dropped by on_full: drop_oldest: N, IDs
	PriorityIgnored                  // meta.priority on a process with priority none
	Status                           // the engine's status changed, or it is still not ready, after 5 s and then each minute: Status
	Published                        // N jobs stored
	DelayLate                        // a delayed job became ready: Wait is how late
	Risks                            // the current findings of one broker check: Cause names the check, Risks, N
	PrefetchRequeued                 // N jobs waited too long for a slot and are requeued, with no Finished
	Waiting                          // a job waits in admission: Job, Reason
	Waiters                          // all jobs that wait in admission, up to ten times a second while there are any: Waiters
	OptionIgnored                    // jobs lack the order or deadline that was asked for, at most once a minute for each Cause: Job, Cause, Reason (the remedy)
	NoProgress                       // a running job saves the same checkpoint again, at most every 10 s: Job, Wait since its last progress (0 once it gets further)
	DataLost                         // the broker has lost data that it had confirmed: Err
)
