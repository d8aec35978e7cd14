// Command bench measures this project beside the least code that does the same
// work safely on the same broker (the limit) and beside other ways to do it.
//
// Machines are shared and noisy, so absolute numbers prove little. All contenders
// of a row therefore do the same work one after the other within a repetition,
// their order turns with every repetition, and what counts is the ratio to the
// limit of the same repetition, as a median over all of them.
//
//	parent ── starts the broker, loads the queue, one child after the other
//	  └─ child ── one contender, one measurement, a process of its own
//
// A child is this program again with the trial in its arguments; it writes what it
// measured as JSON. So memory, CPU time and garbage of one contender never touch
// another's. A drain ends when the last job is handled and the broker holds no job
// any more, neither waiting nor unacknowledged. RabbitMQ does not tell the latter by AMQP: there
// a drain ends when the consumer has closed its channel, which requeues every job that is not
// acknowledged, and the queue must be empty then.
//
// A family is one kind of broker with its contenders, rows and published figures. To add one,
// write its broker (how it starts), its probe (what it spent) and its contenders, and
// name it in families. A contender is a value, too: how it consumes, publishes, and
// what the broker still holds of its jobs. All move the same envelope and decode it;
// each peer is set up as its documentation says.
//
// File map: family.go and contender.go have what a new one fills in; plan.go rows; release.go and change.go the
// comparison with a release; distance.go, steady.go, trial.go, drain.go, enqueue.go, times.go, delayed.go what is measured;
// redis*.go the Redis family; raw.go, watermill.go, asynq.go its contenders; rabbit*.go
// the RabbitMQ family with its own; kafka*.go the Kafka family with its own; ours.go this project in all families;
// topics.go the families that publish events; postgres*.go and river.go the PostgreSQL family;
// workflow*.go and bullmq.go the workflows family, whose peer runs in Node.js (bullmq/);
// idle*.go the families that watch the stock binary with many idle processes, and fleet*.go those with many hosts;
// quiet.go the README's worker with few jobs or none;
// probe.go and group.go how CPU and memory are read; report.go, table.go and docs.go what comes out.
package main
