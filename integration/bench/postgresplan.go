package main

import "time"

// Contenders of the PostgreSQL family, beside bare and trackedWorker.
const riverName, trackedWithKeys = "river", "tracked, keys"

// postgresFamily is everything on one PostgreSQL with default durability.
func postgresFamily() family {
	const (
		noop, wide, io5   = "drain noop c64", "drain noop c2000", "drain io5ms c64"
		snapshot, delayed = "held snapshot", "1M delayed"
		commit, enqueued  = "commit to start", "enqueue 64"
		four, six         = "four hosts c64", "six hosts c64"
		rate              = "jobs_per_s"
	)
	both := []string{riverName, bare}
	tracked := []string{trackedWorker, trackedWithKeys}
	return family{
		name: "postgres", start: startPostgres, probe: probePostgres, limit: riverName,
		contenders: append([]contender{riverQueue(), postgresEngine(), postgresTracked(), postgresTrackedWithKeys()}, postgresFeatures()...),
		rows: []row{
			{trial{Row: noop, Kind: "table", Jobs: 50_000, Concurrency: 64}, []string{riverName, bare, trackedWithKeys, withIdempotency, withConcurrencyKey, withFinish}},
			{trial{Row: wide, Kind: "table", Jobs: 50_000, Concurrency: 2000}, []string{riverName, trackedWithKeys}},
			{trial{Row: four, Kind: "table", Jobs: 50_000, Concurrency: 64, Hosts: 4}, []string{riverName, trackedWithKeys}},
			{trial{Row: six, Kind: "lock waits", Jobs: 50_000, Concurrency: 64, Hosts: 6}, tracked},
			{trial{Row: io5, Kind: "table", Jobs: 20_000, Concurrency: 64, Sleep: 5 * time.Millisecond}, both},
			{trial{Row: snapshot, Kind: "snapshot", Jobs: 30_000, Concurrency: 64}, both},
			{trial{Row: delayed, Kind: "behind delayed", Jobs: 100_000, Concurrency: 64}, []string{bare}},
			{trial{Row: commit, Kind: "commit", Jobs: 800, Concurrency: 10}, both},
			{trial{Row: enqueued, Kind: "enqueue", Jobs: 64_000, Batch: 64}, both},
			{trial{Row: "idle 10s", Kind: "idle", Concurrency: 10, Over: 10 * time.Second}, []string{bare}},
		},
		summary: []headline{
			{label: "no-op jobs, 64 slots, jobs/s", row: noop, value: rate},
			{label: "no-op jobs, 2,000 slots, jobs/s", row: wide, value: rate},
			{label: "with a snapshot held open, jobs/s", row: snapshot, value: rate},
			{label: "own CPU per no-op job, µs", row: noop, value: "own_cpu_us_per_job"},
			{label: "PostgreSQL CPU per no-op job, µs", row: noop, value: "broker_cpu_us_per_job"},
			{label: "peak memory, MiB", row: noop, value: "peak_rss_mib"},
			{label: "connections", row: noop, value: "connections"},
		},
	}
}
