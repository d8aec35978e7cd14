package main

import (
	"strings"
	"time"
)

// evenJobs is the published row of the distance families.
const evenJobs = "jobs of 100 ms"

// distanceFamilies measure the README's worker with its servers 5 ms away.
func distanceFamilies() []family {
	var all []family
	for _, f := range readmeFamilies() {
		f.name = strings.Replace(f.name, "readme-", "distance-", 1)
		even := trial{
			Row: evenJobs, Kind: "distance", Queue: f.rows[0].Queue, Jobs: 2000, Concurrency: sampleSlots,
			Partitions: sampleSlots, // watermill runs one job of each partition at a time.
			Sleep:      100 * time.Millisecond, Distance: 5 * time.Millisecond, Over: 4 * time.Second,
		}
		uneven := even
		uneven.Row = "jobs of 50 to 150 ms"
		uneven.Sleep = 50 * time.Millisecond
		uneven.Jitter = 100 * time.Millisecond
		both := []string{f.limit, trackedWorker}
		f.rows = []row{{even, both}, {uneven, both}}
		f.summary = []headline{{label: "slots busy, %", row: evenJobs, value: "busy_percent"}}
		all = append(all, f)
	}
	return all
}
