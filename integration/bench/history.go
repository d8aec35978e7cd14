package main

import "github.com/goconsumer/consumer"

// historyFamily measures what reporting to the fleet store costs a worker.
func historyFamily() family {
	const silent, noop, rate = "without fleet", "drain 500k noop c64", "jobs_per_s"
	withoutFleet := func(string) (consumer.Option, func() error) {
		return consumer.WithoutFleet(), func() error { return nil }
	}
	return family{
		name: "history", start: startRedis, probe: probeRedis, limit: silent,
		contenders: []contender{
			workerWith(silent, "consumer.Worker with consumer.WithoutFleet", withoutFleet),
			workerWith(plainWorker, "the same with history and heartbeats on the broker's Redis", noFeature),
		},
		rows:    []row{{trial{Row: noop, Kind: "drain", Jobs: 500_000, Concurrency: 64}, []string{silent, plainWorker}}},
		summary: []headline{{label: "no-op jobs, relative rate", row: noop, value: rate, relative: true}},
	}
}
