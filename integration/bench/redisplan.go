package main

import (
	"math"
	"slices"
	"time"
)

// redisRows is every row at full size.
func redisRows() []row {
	raw := []string{rawLimit, rawMoves}
	peers := []string{watermillName, asynqName}
	everyone := slices.Concat(raw, []string{bare}, peers)
	return []row{
		{trial{Row: "drain noop c10", Kind: "drain", Jobs: 100_000, Concurrency: 10}, everyone},
		{trial{Row: "drain noop c64", Kind: "drain", Jobs: 100_000, Concurrency: 64}, slices.Concat(raw, []string{bare, full}, peers)},
		{trial{Row: "drain io5ms c64", Kind: "drain", Jobs: 20_000, Concurrency: 64, Sleep: 5 * time.Millisecond}, everyone},
		{trial{Row: "drain 1M noop c64", Kind: "drain", Jobs: 1_000_000, Concurrency: 64}, []string{rawLimit, bare}},
		{trial{Row: "drain 64KiB c64", Kind: "drain", Jobs: 4000, Concurrency: 64, Padding: 64 << 10}, []string{rawLimit, bare}},
		{trial{Row: "latency", Kind: "latency", Jobs: 800, Concurrency: 10}, everyone},
		{trial{Row: "retry 100ms", Kind: "retry", Jobs: 64, Concurrency: 64}, slices.Concat([]string{bare}, peers)},
		{trial{Row: "idle 10s", Kind: "idle", Concurrency: 10, Over: 10 * time.Second}, everyone},
		{trial{Row: "enqueue 64", Kind: "enqueue", Jobs: 128_000, Batch: 64}, []string{rawLimit, bare, watermillName}},
		{trial{Row: "enqueue 1", Kind: "enqueue", Jobs: 20_000, Batch: 1}, slices.Concat([]string{rawLimit, bare}, peers)},
		{trial{Row: "promote 100k due", Kind: "promote", Jobs: 100_000, Concurrency: 64}, []string{bare}},
		{trial{Row: "10k due in 10s", Kind: "lateness", Jobs: 10_000, Concurrency: 64, Over: 10 * time.Second}, []string{bare}},
	}
}

// redisTargets are this project's, beside the limit.
func redisTargets() []target {
	toLimit := func(row string) *divisor { return &divisor{row, rawLimit} }
	const (
		c10, c64, io5, million = "drain noop c10", "drain noop c64", "drain io5ms c64", "drain 1M noop c64"
		retries, due, quiet    = "retry 100ms", "10k due in 10s", "idle 10s"
		large                  = "drain 64KiB c64"
	)
	return []target{
		{what: "drain noop c10 / limit", row: c10, value: "jobs_per_s", over: toLimit(c10), least: 0.70, goal: 0.90},
		{what: "drain noop c64 / limit", row: c64, value: "jobs_per_s", over: toLimit(c64), least: 0.70, goal: 0.90},
		{what: "drain io5ms c64 / limit", row: io5, value: "jobs_per_s", over: toLimit(io5), least: 0.97, goal: 1.0},
		{what: "commands a job, drain c10", row: c10, value: "commands_per_job", atMost: true, least: 2.5, goal: 1.15},
		{what: "commands a job, drain c64", row: c64, value: "commands_per_job", atMost: true, least: 2.5, goal: 1.15},
		{what: "own CPU a job c10 / limit", row: c10, value: "own_cpu_us_per_job", over: toLimit(c10), atMost: true, least: 1.6, goal: 1.2},
		{what: "own CPU a job c64 / limit", row: c64, value: "own_cpu_us_per_job", over: toLimit(c64), atMost: true, least: 1.6, goal: 1.2},
		{what: "Redis CPU a 64 KiB job / limit", row: large, value: "broker_cpu_us_per_job", over: toLimit(large), atMost: true, least: 1.1, goal: 1.0},
		{what: "latency p50 / limit", row: "latency", value: "p50_ms", over: toLimit("latency"), atMost: true, least: 2, goal: 1.2},
		{what: "latency p99, ms", row: "latency", value: "p99_ms", atMost: true, least: 3, goal: 2},
		{what: "retry lateness p50, ms", row: retries, value: "p50_ms", atMost: true, least: 5, goal: 2},
		{what: "retry lateness p99, ms", row: retries, value: "p99_ms", atMost: true, least: 20, goal: 5},
		{what: "idle 10 s, commands", row: quiet, value: "commands", atMost: true, least: 100, goal: 30},
		{what: "idle 10 s, own CPU ms", row: quiet, value: "own_cpu_ms", atMost: true, least: 60, goal: 20},
		{what: "enqueue in 64s / LPUSH", row: "enqueue 64", value: "jobs_per_s", over: toLimit("enqueue 64"), least: 0.80, goal: 0.95},
		{what: "peak RSS, 1M backlog, MiB", row: million, value: "peak_rss_mib", atMost: true, least: 60, goal: 60},
		{what: "peak RSS at 1M / at 100k", row: million, value: "peak_rss_mib", over: &divisor{c64, bare}, atMost: true, least: math.Inf(1), goal: 1.1},
		{what: "rate at 1M / at 100k", row: million, value: "jobs_per_s", over: &divisor{c64, bare}, least: 0.9, goal: 1.0},
		{what: "promotion of 100k due, /s", row: "promote 100k due", value: "promoted_per_s", least: 30_000, goal: 100_000},
		{what: "lateness, 10k in 10 s, p99 ms", row: due, value: "p99_ms", atMost: true, least: 50, goal: 10},
		{what: "everything on / bare", row: c64, who: full, value: "jobs_per_s", over: &divisor{c64, bare}, least: 0.85, goal: 0.95},
	}
}

func redisSummary() []headline {
	const busy = "drain noop c64"
	return []headline{
		{label: "no-op jobs, 10 slots, jobs/s", row: "drain noop c10", value: "jobs_per_s"},
		{label: "no-op jobs, 64 slots, jobs/s", row: busy, value: "jobs_per_s"},
		{label: "jobs of 5 ms, 64 slots, jobs/s", row: "drain io5ms c64", value: "jobs_per_s"},
		{label: "own CPU per no-op job, µs", row: busy, value: "own_cpu_us_per_job"},
		{label: "Redis CPU per no-op job, µs", row: busy, value: "broker_cpu_us_per_job"},
		{label: "Redis CPU per 64 KiB job, µs", row: "drain 64KiB c64", value: "broker_cpu_us_per_job"},
		{label: "Redis commands per no-op job", row: busy, value: "commands_per_job"},
		{label: "peak memory, MiB", row: busy, value: "peak_rss_mib"},
		{label: "published to started, p50, ms", row: "latency", value: "p50_ms"},
		{label: "a retry due in 100 ms is late by, p50, ms", row: "retry 100ms", value: "p50_ms"},
		{label: "enqueued one by one, jobs/s", row: "enqueue 1", value: "jobs_per_s"},
		{label: "enqueued in batches of 64, jobs/s", row: "enqueue 64", value: "jobs_per_s"},
	}
}
