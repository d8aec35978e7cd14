package main

import (
	"fmt"
	"time"
)

// stockHost is the only contender of the idle families.
const stockHost = "stock binary"

// idleWindow is how long an idle host is watched.
const idleWindow = 15 * time.Second

// The rows of the idle families.
const (
	fewIdle     = "10 processes"
	manyIdle    = "100 processes"
	mostIdle    = "500 processes"
	idleWithAll = "state and tracking"
)

// idleRedisFamily also counts the commands of a host with one process, state and tracking.
func idleRedisFamily() family {
	f := idleFamily("idle-redis", startRedis)
	f.probe = probeIdleRedis
	stores := trial{Row: idleWithAll, Kind: "stores", Concurrency: 1, Over: idleWindow}
	f.rows = append(f.rows, row{stores, []string{stockHost}})
	f.summary = append(f.summary, headline{label: "1 process with state and tracking: commands/s", row: idleWithAll, value: "commands_per_s"})
	f.targets = append(f.targets,
		idleBound(manyIdle, "connections", 120),
		idleBound(manyIdle, "idle_kib_per_s", 9.3),
		idleBound(idleWithAll, "commands_per_s", 8)) // about half of them are inside scripts
	return f
}

func idleRabbitFamily() family {
	f := idleFamily("idle-amqp", startRabbit)
	f.targets = append(f.targets, idleBound(manyIdle, "connections", 110))
	return f
}

func idleKafkaFamily() family {
	f := idleFamily("idle-kafka", startKafka)
	f.targets = append(f.targets,
		idleBound(manyIdle, "connections", 312),
		idleBound(manyIdle, "peak_rss_mib", 127),
		idleBound(manyIdle, "idle_kib_per_s", 135),
		idleBound(mostIdle, "peak_rss_mib", 1024))
	return f
}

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
	for _, value := range linearValues {
		f.targets = append(f.targets, target{
			what: value + " per process, 500 / 10 processes", row: mostIdle, who: stockHost, value: perProcess(value),
			over: &divisor{fewIdle, stockHost}, atMost: true, least: 1, goal: 1,
		})
	}
	return f
}

// linearValues must grow no faster than the number of processes.
var linearValues = []string{"ready_s", "peak_rss_mib", "idle_cpu_ms_per_s"}

func perProcess(value string) string { return value + "_per_process" }

// idleBound is an upper bound on one value of one row.
func idleBound(row, value string, most float64) target {
	return target{what: row + ": " + value, row: row, who: stockHost, value: value, atMost: true, least: most, goal: most}
}
