package main

import (
	"time"

	"github.com/goconsumer/consumer"
)

// featuresFamily measures what each feature costs, against the plain worker on one Redis.
func featuresFamily() family {
	const (
		idempotent, limited, all, throttled = "idempotency", "rate limit", "all three", "throttled"
		stateless, debounced, steps, mapped = "no state store", "debounce", "workflow", "mapping"
		guarded, keyed, concurrent          = "breaker", "concurrency limit", "enqueue 1, 32 callers"
		notifying, fair, holding            = "notify", "fair_by", "order and hold"
		hooked, windowed, stopping          = "hooks", "fixed window", "stop_on_outage"
		noop, distant, behind               = "drain noop c64", "drain noop c64, store +1ms", "behind 100k"
		saving, waiting                     = "checkpoint each item", "checkpoint each item and wait"
		single, batched, rate               = "enqueue 1", "enqueue 100", "jobs_per_s"
	)
	unreached := consumer.RateLimit{Limit: 1_000_000, Per: time.Second, By: "meta.tenantId"}
	reached := consumer.RateLimit{Limit: 10, Per: time.Second, By: "meta.tenantId"}
	ledger := consumer.QueueConfig{Ordering: consumer.OrderingKey, OrderBy: "payload.orderId", RetryOrder: consumer.RetryHold}
	drained := []string{stateless, plainWorker, hooked, notifying, guarded, mapped, fair, trackedWorker, holding, debounced, steps, idempotent, limited, keyed, all}
	return family{
		name: "features", start: startRedis, probe: probeRedis, limit: plainWorker,
		contenders: []contender{
			featureSet{stateless: true}.contender(stateless, "the plain worker without a state store"),
			featureSet{}.contender(plainWorker, "consumer.Worker with metrics, logs and a state store that no job uses"),
			featureSet{hooked: true}.contender(hooked, "with publish middleware and a callback for final failures"),
			featureSet{notifying: true}.contender(notifying, "with a webhook, for which it checks the status"),
			featureSet{queue: consumer.QueueConfig{Mapping: eventMapping()}}.contender(mapped, "on another program's messages"),
			featureSet{queue: consumer.QueueConfig{CircuitBreaker: &consumer.CircuitBreaker{By: "meta.tenantId"}}}.contender(guarded, "with a closed breaker for each tenant"),
			featureSet{queue: consumer.QueueConfig{FairBy: "meta.tenantId"}}.contender(fair, "with turns by tenant"),
			featureSet{debounced: true}.contender(debounced, "with a debounce key for each job"),
			featureSet{steps: true}.contender(steps, "with each job a step of a workflow"),
			featureSet{tracked: true}.contender(trackedWorker, "with tracking"),
			featureSet{tracked: true, queue: ledger}.contender(holding, "with tracking, a key from each payload and retry_order: hold"),
			featureSet{queue: consumer.QueueConfig{IdempotencyTTL: time.Hour}}.contender(idempotent, "with idempotency"),
			featureSet{queue: consumer.QueueConfig{RateLimit: unreached}}.contender(limited, "with a rate limit by tenant that is never reached"),
			fixedWindow(windowed),
			featureSet{queue: consumer.QueueConfig{StopOnOutage: true}}.contender(stopping, "with stop_on_outage"),
			limitedTo(2, "meta.correlationKey").contender(keyed, "with a concurrency limit for which every job has its own key"),
			featureSet{tracked: true, queue: consumer.QueueConfig{IdempotencyTTL: time.Hour, RateLimit: unreached}}.contender(all, "with all three"),
			featureSet{queue: consumer.QueueConfig{RateLimit: reached}}.contender(throttled, "with 10 jobs a second per tenant"),
		},
		rows: []row{
			{trial{Row: noop, Kind: "weigh", Jobs: 50_000, Concurrency: 64}, append([]string{windowed, stopping}, drained...)},
			{trial{Row: distant, Kind: "drain", Jobs: 50_000, Concurrency: 64, StoreLatency: time.Millisecond}, drained},
			{trial{Row: behind, Kind: "behind", Jobs: 100_000, Concurrency: 64}, []string{plainWorker, fair, throttled}},
			{trial{Row: single, Kind: "enqueue", Jobs: 4000, Batch: 1}, []string{plainWorker, hooked, trackedWorker, debounced, steps}},
			{trial{Row: concurrent, Kind: "enqueue", Jobs: 30_000, Batch: 1, Callers: 32}, []string{plainWorker, trackedWorker}},
			{trial{Row: batched, Kind: "enqueue", Jobs: 30_000, Batch: 100}, []string{plainWorker, hooked, trackedWorker, debounced, steps}},
			{trial{Row: saving, Kind: "save", Jobs: 100_000}, []string{plainWorker}},
			{trial{Row: waiting, Kind: "save and wait", Jobs: 10_000}, []string{plainWorker}},
		},
		summary: []headline{
			{label: "no-op jobs, jobs/s", row: noop, value: rate, only: []string{plainWorker}},
			{label: "no-op jobs, relative rate", row: noop, value: rate, relative: true},
			{label: "peak memory, MiB", row: noop, value: "peak_rss_mib"},
			{label: "Redis memory per job, bytes", row: noop, value: "store_bytes_per_job"},
			{label: "publish one at a time, jobs/s", row: single, value: rate},
		},
	}
}
