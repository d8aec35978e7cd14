// Package jobrecord has the tracking record of a job, and the rules that merge an [Update] into it.
//
// Updates arrive late, twice and out of order, and [Rules.Apply] gives the same state for every order. The rules call no
// store. Each store fills an [Entry] from its own form, and encodes the changed one.
//
// # Terms
//
//   - An entry has all records of one job id. It has one record for each process that has the job, so usually one.
//   - A publish is one sending of the id. A record lists its publishes, and its state is that of the current one.
//   - A revision orders publishes. It is the publish time in microseconds, plus the number of replays.
//   - A run is one delivery of a publish to a worker. The handler need not start.
//   - The step of a run is its attempt plus its deferrals. Attempt 2 of a job that was deferred once has step 3.
//   - A foreign job comes from a producer that sets neither [RevisionKey] nor [PublishIDKey]. Its content identifies it.
//   - An undated job is a foreign job without a timestamp.
//   - A worker drops a message of a cancelled publish: it acknowledges the message without starting the handler.
//   - A record prunes old publishes from its list, which is limited to [MaxPublishes].
//   - The floor of a record cancels its pruned publishes, which have no flag of their own: all lower revisions are cancelled.
//   - To republish is to replace a job's message with a new revision, as an operator's retry does, and then cancel the old one.
//   - A stale message belongs to a cancelled or replaced publish, and is still at the broker. A store lists these messages
//     in its stale index, so that queue sizes can leave them out.
//   - The base layout is the first part of an encoded entry. Release 0.2.0 has stored only that part.
//   - Subscribers are processes that each receive their own copy of one publish. Each has its own record.
//     The original is the record of the process that the job was published to, and the others are copies.
package jobrecord
