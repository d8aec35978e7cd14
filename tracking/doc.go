// Package tracking, for applications, records what happens to jobs on any transport: state, attempts,
// progress, logs and result. It also cancels jobs.
//
// Handlers report with [Progress], [Log] and consumer.SetResult. The job methods of consumer.Client read and change
// the records, and its [Tracker] has further reads. A publish is in the [Store] before it returns, and an outcome before
// the broker's acknowledgement. [Options.OnOutage] says what happens while the store is down.
//
// A job moves between these states:
//
//	from       to                          when
//	(new)      inactive, delayed           it is published
//	delayed    inactive                    it is due
//	failed     inactive                    its retry is due
//	inactive   active                      a handler starts
//	active     complete                    the handler succeeds
//	active     failed                      the attempt fails and a retry is scheduled
//	active     delayed                     the handler defers it
//	active     inactive                    it is requeued, or its worker crashes
//	unfinished dead                        it becomes a dead letter
//	unfinished discarded                   it is cancelled, expires or is discarded
//	discarded  dead, complete              a copy of it ran anyway
//	dead       complete                    a copy of it succeeded
//	any        inactive, delayed           its id is published again
//
// Updates can arrive late, twice and out of order. A record may therefore skip a state,
// but an older update never replaces the state set by a newer one.
package tracking
