package main

import "time"

// The types of queues, which are the vhosts' names, too.
const (
	quorum  = "quorum"
	classic = "classic"
)

const manySlots = "quorum 0-200ms c2000"

// rabbitRows is every row at full size.
func rabbitRows() []row {
	everyone := []string{rawAMQP, bare, wide, watermillAMQP}
	plain := []string{rawAMQP, bare, watermillAMQP}
	return []row{
		{trial{Row: "quorum noop c10", Kind: "drain", Queue: quorum, Jobs: 50_000, Concurrency: 10}, everyone},
		{trial{Row: "quorum noop c64", Kind: "drain", Queue: quorum, Jobs: 50_000, Concurrency: 64}, everyone},
		{trial{Row: "classic noop c10", Kind: "drain", Queue: classic, Jobs: 50_000, Concurrency: 10}, everyone},
		{trial{Row: "classic noop c64", Kind: "drain", Queue: classic, Jobs: 50_000, Concurrency: 64}, everyone},
		{trial{Row: "quorum io5ms c64", Kind: "drain", Queue: quorum, Jobs: 20_000, Concurrency: 64, Sleep: 5 * time.Millisecond}, everyone},
		{trial{Row: manySlots, Kind: "drain", Queue: quorum, Jobs: 60_000, Concurrency: 2000, Jitter: 200 * time.Millisecond}, []string{rawChannels, bare}},
		{trial{Row: "backlog 100k", Kind: "drain", Queue: quorum, Jobs: 100_000, Concurrency: 64}, []string{rawAMQP, bare}},
		{trial{Row: "backlog 1M", Kind: "drain", Queue: quorum, Jobs: 1_000_000, Concurrency: 64, Most: 2}, []string{rawAMQP, bare}},
		{trial{Row: "latency", Kind: "latency", Queue: quorum, Jobs: 800, Concurrency: 10}, plain},
		{trial{Row: "retry 100ms", Kind: "retry", Queue: quorum, Jobs: 64, Concurrency: 64}, []string{bare, watermillAMQP}},
		{trial{Row: "idle 10s", Kind: "idle", Queue: quorum, Concurrency: 10, Over: 10 * time.Second}, plain},
		{trial{Row: "enqueue 64", Kind: "enqueue", Queue: quorum, Jobs: 32_000, Batch: 64}, []string{rawAMQP, bare}},
		{trial{Row: "enqueue 64, classic", Kind: "enqueue", Queue: classic, Jobs: 32_000, Batch: 64}, []string{rawAMQP, bare}},
		{trial{Row: "enqueue 1", Kind: "enqueue", Queue: quorum, Jobs: 2_000, Batch: 1}, plain},
	}
}

func rabbitSummary() []headline {
	const busy = "quorum noop c64"
	return []headline{
		{label: "no-op jobs, 10 slots, jobs/s", row: "quorum noop c10", value: "jobs_per_s"},
		{label: "no-op jobs, 64 slots, jobs/s", row: busy, value: "jobs_per_s"},
		{label: "the same on a classic queue, jobs/s", row: "classic noop c64", value: "jobs_per_s"},
		{label: "jobs of 5 ms, 64 slots, jobs/s", row: "quorum io5ms c64", value: "jobs_per_s"},
		{label: "jobs of 0 to 200 ms, 2,000 slots, jobs/s", row: manySlots, value: "jobs_per_s"},
		{label: "own CPU per no-op job, µs", row: busy, value: "own_cpu_us_per_job"},
		{label: "RabbitMQ CPU per no-op job, µs", row: busy, value: "broker_cpu_us_per_job"},
		{label: "peak memory, MiB", row: busy, value: "peak_rss_mib"},
		{label: "published to started, p50, ms", row: "latency", value: "p50_ms"},
		{label: "a retry due in 100 ms is late by, p50, ms", row: "retry 100ms", value: "p50_ms"},
		{label: "enqueued one by one, jobs/s", row: "enqueue 1", value: "jobs_per_s", only: []string{rawAMQP, bare}},
		{label: "enqueued in batches of 64, jobs/s", row: "enqueue 64", value: "jobs_per_s"},
	}
}
