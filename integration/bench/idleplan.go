package main

import (
	"fmt"
	"time"
)

// stockHost is the only contender of the idle families.
const stockHost = "stock binary"

// idleWindow is how long an idle host is watched.
const idleWindow = 15 * time.Second

// idleWithAll is the row of a host with both stores.
const idleWithAll = "state and tracking"

// idleRedisFamily also counts the commands of a host with one process, state and tracking.
func idleRedisFamily() family {
	f := idleFamily("idle-redis", startRedis)
	f.probe = probeIdleRedis
	stores := trial{Row: idleWithAll, Kind: "stores", Concurrency: 1, Over: idleWindow}
	f.rows = append(f.rows, row{stores, []string{stockHost}})
	f.summary = append(f.summary, headline{label: "1 process with state and tracking: commands/s", row: idleWithAll, value: "commands_per_s"})
	return f
}

func idleRabbitFamily() family { return idleFamily("idle-amqp", startRabbit) }

func idleKafkaFamily() family { return idleFamily("idle-kafka", startKafka) }

// idleFamily measures one host whose processes have no jobs. Concurrency is their number.
func idleFamily(name string, start startBroker) family {
	f := family{
		name: name, start: withStockBinary(start), probe: probeNothing, limit: stockHost,
		contenders: []contender{{name: stockHost, about: "consumer run --all, with metrics and the admin server; each process has its own queue"}},
	}
	for _, processes := range []int{10, 100, 500} {
		t := trial{Row: fmt.Sprintf("%d processes", processes), Kind: "idle host", Concurrency: processes, Over: idleWindow}
		f.rows = append(f.rows, row{t, []string{stockHost}})
		for _, line := range []struct{ label, value string }{
			{"start, s", "ready_s"},
			{"connections", "connections"},
			{"idle traffic, KiB/s", "idle_kib_per_s"},
			{"peak memory, MiB", "peak_rss_mib"},
			{"idle CPU, ms/s", "idle_cpu_ms_per_s"},
		} {
			f.summary = append(f.summary, headline{label: t.Row + ": " + line.label, row: t.Row, value: line.value})
		}
	}
	return f
}

// linearValues must grow no faster than the number of processes.
var linearValues = []string{"ready_s", "peak_rss_mib", "idle_cpu_ms_per_s"}

func perProcess(value string) string { return value + "_per_process" }
