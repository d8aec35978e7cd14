package main

import "time"

const bullMQ = "BullMQ"

// Shapes of a workflow.
const (
	fanIn = "fan-in" // trial.Jobs children and one parent
	chain = "chain"  // trial.Jobs steps
)

// workflowsFamily compares workflows with BullMQ's flows, on one Redis that is broker and state store.
func workflowsFamily() family {
	const small, large, chained = "fan-in 10k", "fan-in 100k", "chain 200"
	const waiting = "waiting 100k"
	both := []string{bullMQ, bare}
	return family{
		name: "workflows", start: startRedisWithBullMQ, probe: probeRedis, limit: bullMQ,
		contenders: []contender{
			{name: bullMQ, about: "a FlowProducer and a Worker in one Node.js process"},
			{name: bare, about: "a consumer.Worker with metrics and logs, and its Client"},
		},
		rows: []row{
			{trial{Row: small, Kind: "workflow", Shape: fanIn, Jobs: 10_000, Concurrency: 64}, both},
			{trial{Row: chained, Kind: "workflow", Shape: chain, Jobs: 200, Concurrency: 64}, both},
			{trial{Row: large, Kind: "life", Shape: fanIn, Jobs: 100_000, Concurrency: 64}, []string{bare}},
			{trial{Row: waiting, Kind: "awaiting", Jobs: 100_000, Concurrency: 64, Over: 36 * time.Second, Most: 1}, []string{bare}},
		},
	}
}

// steps is the size of the trial's workflow.
func (t trial) steps() int {
	if t.Shape == fanIn {
		return t.Jobs + 1
	}
	return t.Jobs
}

// warmUpSteps is the size of an untimed first workflow. It opens connections, loads scripts and
// lets Node.js compile its hot code.
func (t trial) warmUpSteps() int { return min(t.steps(), 2000) }
