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
	const long = "drain 300k noop c64"
	return family{
		name: "tracking", start: startRedis, probe: probeRedis, limit: plainWorker,
		contenders: trackingContenders(),
		rows: []row{
			{trial{Row: noop, Kind: "drain", Jobs: 60_000, Concurrency: 64}, []string{plainWorker, trackedWorker, asynqRetained}},
			{trial{Row: long, Kind: "drain", Jobs: 300_000, Concurrency: 64}, []string{plainWorker, full, untracedWorker, tracedWorker}},
			{trial{Row: io5, Kind: "drain", Jobs: 40_000, Concurrency: 64, Sleep: 5 * time.Millisecond}, []string{plainWorker, trackedWorker}},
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
	}
}
