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
	const noop, io5, small, large = "drain noop c64", "drain io5ms c64", "page of 100k", "page of 1M"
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
	}
}
