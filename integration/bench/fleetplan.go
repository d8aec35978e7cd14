package main

import (
	"context"
	"slices"

	"github.com/goconsumer/consumer/core"
)

// Rows of the fleet families.
const (
	oneIdle, twelveIdle, fiftyIdle = "1 idle host", "12 idle hosts", "50 idle hosts"
	quietHost                      = "1 host, 3 jobs a second"
	quietFleet, busyFleet          = "12 hosts, 3 jobs a second", "12 hosts, 50 jobs a second"
)

func startCountingPostgres(ctx context.Context) (broker, error) {
	return startPostgresWith(ctx, "-c", "shared_preload_libraries=pg_stat_statements")
}

func fleetOnPostgres() family {
	const delayed = 100_000
	both := []string{riverName, stockHost}
	return family{
		name: "fleet-postgres", start: withStockBinary(startCountingPostgres), probe: probeFleetOnPostgres, limit: riverName,
		contenders: []contender{riverFleet(), stockFleet(postgresDriver)},
		rows: []row{
			{trial{Row: oneIdle, Kind: "fleet", Hosts: 1, Jobs: delayed, Over: 2 * scrapeInterval}, both},
			{trial{Row: twelveIdle, Kind: "fleet", Hosts: 12, Jobs: delayed, Over: 2 * scrapeInterval}, []string{stockHost}},
			{trial{Row: quietHost, Kind: "fleet", Hosts: 1, Rate: 3, Over: scrapeInterval}, both},
			{trial{Row: quietFleet, Kind: "fleet", Hosts: 12, Rate: 3, Over: scrapeInterval}, both},
			{trial{Row: busyFleet, Kind: "fleet", Hosts: 12, Rate: 50, Over: scrapeInterval}, both},
		},
		summary: slices.Concat(
			fleetLines(oneIdle, "connections", "statements_per_s", "cpu_ms_per_s", "count_pages_per_s", "status_round_trips"),
			fleetLines(twelveIdle, "connections", "statements_per_s", "count_pages_per_s"),
			fleetLines(quietHost, "statements_per_s", "cpu_ms_per_s"),
			fleetLines(quietFleet, "connections", "statements_per_s", "cpu_ms_per_s"),
			fleetLines(busyFleet, "connections", "statements_per_s", "claims_per_job", "wal_kib_per_s"),
		),
	}
}

func fleetOnRedis() family {
	open := func(url string) (core.Driver, error) { return redisDriver(redisAddress(url)) }
	both := []string{asynqName, stockHost}
	return family{
		name: "fleet-redis", start: withStockBinary(startRedis), probe: probeFleetOnRedis, limit: asynqName,
		contenders: []contender{peerFleet(asynqQueue(), redisAddress), stockFleet(open)},
		rows: []row{
			{trial{Row: oneIdle, Kind: "fleet", Hosts: 1, Over: scrapeInterval}, both},
			{trial{Row: fiftyIdle, Kind: "fleet", Hosts: 50, Over: scrapeInterval, Most: 1}, both},
			{trial{Row: busyFleet, Kind: "fleet", Hosts: 12, Rate: 50, Over: scrapeInterval}, []string{stockHost}},
		},
		summary: slices.Concat(
			fleetLines(oneIdle, "connections", "commands_per_s", "kib_per_s"),
			fleetLines(fiftyIdle, "connections", "commands_per_s", "kib_per_s"),
		),
	}
}

func fleetLines(row string, names ...string) (lines []headline) {
	labels := map[string]string{
		"connections":        "connections",
		"statements_per_s":   "statements/s",
		"cpu_ms_per_s":       "CPU, ms/s",
		"statements_per_job": "statements for each job",
		"commands_per_job":   "commands for each job",
		"cpu_ms_per_job":     "CPU for each job, ms",
		"commands_per_s":     "commands/s",
		"p50_ms":             "publish to start, p50, ms",
		"kib_per_s":          "traffic, KiB/s",
		"wal_kib_per_s":      "WAL, KiB/s",
		"count_pages_per_s":  "pages read for counting, per second",
		"claims_per_job":     "claims for each job",
		"status_round_trips": "round trips in a row of `status`",
	}
	for _, name := range names {
		line := headline{label: row + ": " + labels[name], row: row, value: name}
		if name == "count_pages_per_s" { // The peers export no queue sizes.
			line.only = []string{stockHost}
		}
		lines = append(lines, line)
	}
	return lines
}
