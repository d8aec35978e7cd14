package main

import (
	"fmt"
	"time"
)

// stockHost is our contender in the idle and fleet families.
const stockHost = "stock binary"

// idleWindow is how long an idle host is watched.
const idleWindow = 15 * time.Second

// idleFamily measures one host whose processes have no jobs. Concurrency is their number.
func idleFamily(name string, start startBroker) family {
	f := family{
		name: name, start: withStockBinary(start), probe: probeNothing, limit: stockHost,
		contenders: []contender{{name: stockHost, about: "consumer run --all, with metrics and the admin server; each process has its own queue"}},
	}
	for _, processes := range []int{10, 100, 500} {
		t := trial{Row: fmt.Sprintf("%d processes", processes), Kind: "idle host", Concurrency: processes, Over: idleWindow, Most: 1}
		f.rows = append(f.rows, row{t, []string{stockHost}})
	}
	return f
}
