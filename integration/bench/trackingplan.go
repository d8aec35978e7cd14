package main

import "time"

// Contenders of the tracking family.
const (
	plainWorker    = "worker"
	trackedWorker  = "tracked"
	untracedWorker = "traceparent only"
	tracedWorker   = "traced 1%"
	asynqRetained  = "asynq, retention"
)

// trackingFamily measures the cost of job tracking and tracing on Redis.
func trackingFamily() family {
	const noop, io5, small, large, rate = "drain noop c64", "drain io5ms c64", "page of 100k", "page of 1M", "jobs_per_s"
	const long, single = "drain 300k noop c64", "enqueue 1"
	return family{
		name: "tracking", start: startRedis, probe: probeRedis, limit: plainWorker,
		contenders: trackingContenders(),
		rows: []row{
			{trial{Row: noop, Kind: "drain", Jobs: 60_000, Concurrency: 64}, []string{plainWorker, trackedWorker, asynqRetained}},
			{trial{Row: long, Kind: "drain", Jobs: 300_000, Concurrency: 64}, []string{plainWorker, full, untracedWorker, tracedWorker}},
			{trial{Row: io5, Kind: "drain", Jobs: 40_000, Concurrency: 64, Sleep: 5 * time.Millisecond}, []string{plainWorker, trackedWorker}},
			{trial{Row: single, Kind: "enqueue", Jobs: 10_000, Batch: 1}, []string{trackedWorker, asynqRetained}},
			{trial{Row: small, Kind: "page", Jobs: 100_000, Concurrency: 64, Most: 1}, []string{trackedWorker}},
			{trial{Row: large, Kind: "page", Jobs: 1_000_000, Concurrency: 64, Most: 1}, []string{trackedWorker}},
		},
		summary: []headline{
			{label: "no-op jobs, jobs/s", row: noop, value: rate, only: []string{trackedWorker, asynqRetained}},
			{label: "300,000 no-op jobs, relative rate", row: long, value: rate, relative: true},
			{label: "jobs of 5 ms, relative rate", row: io5, value: rate, relative: true},
			{label: "page of 50 among 100,000 jobs, ms", row: small, value: "page_ms"},
			{label: "page of 50 among 1,000,000 jobs, ms", row: large, value: "page_ms"},
			{label: "peak memory over 1,000,000 jobs, MiB", row: large, value: "peak_rss_mib"},
		},
		targets: []target{
			{what: "tracking off / no feature hooks", row: long, who: plainWorker, value: rate, over: &divisor{long, full}, least: 0.95, goal: 1},
			{what: "tracked noop / asynq", row: noop, who: trackedWorker, value: rate, over: &divisor{noop, asynqRetained}, least: 3, goal: 3},
			{what: "tracked publish / asynq", row: single, who: trackedWorker, value: rate, over: &divisor{single, asynqRetained}, least: 0.6, goal: 0.6},
			{what: "tracked io5ms / untracked", row: io5, who: trackedWorker, value: rate, over: &divisor{io5, plainWorker}, least: 0.9, goal: 0.9},
			{what: "traced at 1% / untraced", row: long, who: tracedWorker, value: rate, over: &divisor{long, plainWorker}, least: 0.9, goal: 0.9},
			{what: "traced at 1% / untraced on the same jobs", row: long, who: tracedWorker, value: rate, over: &divisor{long, untracedWorker}, least: 0.9, goal: 0.9},
			{what: "page among 1M / among 100k", row: large, who: trackedWorker, value: "page_ms", over: &divisor{small, trackedWorker}, atMost: true, least: 2, goal: 2},
			{what: "peak RSS, 1M tracked, MiB", row: large, who: trackedWorker, value: "peak_rss_mib", atMost: true, least: 80, goal: 80},
		},
	}
}
