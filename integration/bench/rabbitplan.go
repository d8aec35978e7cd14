package main

import "time"

// The types of queues, which are the vhosts' names, too.
const (
	quorum  = "quorum"
	classic = "classic"
)

const manySlots = "quorum 0-200ms c2000"

// rabbitRows is every row at full size.
func rabbitRows() []row {
	everyone := []string{rawAMQP, bare, wide, watermillAMQP}
	plain := []string{rawAMQP, bare, watermillAMQP}
	return []row{
		{trial{Row: "quorum noop c10", Kind: "drain", Queue: quorum, Jobs: 50_000, Concurrency: 10}, everyone},
		{trial{Row: "quorum noop c64", Kind: "drain", Queue: quorum, Jobs: 50_000, Concurrency: 64}, everyone},
		{trial{Row: "classic noop c10", Kind: "drain", Queue: classic, Jobs: 50_000, Concurrency: 10}, everyone},
		{trial{Row: "classic noop c64", Kind: "drain", Queue: classic, Jobs: 50_000, Concurrency: 64}, everyone},
		{trial{Row: "quorum io5ms c64", Kind: "drain", Queue: quorum, Jobs: 20_000, Concurrency: 64, Sleep: 5 * time.Millisecond}, everyone},
		{trial{Row: manySlots, Kind: "drain", Queue: quorum, Jobs: 60_000, Concurrency: 2000, Jitter: 200 * time.Millisecond}, []string{rawChannels, bare}},
		{trial{Row: "backlog 100k", Kind: "drain", Queue: quorum, Jobs: 100_000, Concurrency: 64}, []string{rawAMQP, bare}},
		{trial{Row: "backlog 1M", Kind: "drain", Queue: quorum, Jobs: 1_000_000, Concurrency: 64, Most: 2}, []string{rawAMQP, bare}},
		{trial{Row: "latency", Kind: "latency", Queue: quorum, Jobs: 800, Concurrency: 10}, plain},
		{trial{Row: "retry 100ms", Kind: "retry", Queue: quorum, Jobs: 64, Concurrency: 64}, []string{bare, watermillAMQP}},
		{trial{Row: "idle 10s", Kind: "idle", Queue: quorum, Concurrency: 10, Over: 10 * time.Second}, plain},
		{trial{Row: "enqueue 64", Kind: "enqueue", Queue: quorum, Jobs: 32_000, Batch: 64}, []string{rawAMQP, bare}},
		{trial{Row: "enqueue 64, classic", Kind: "enqueue", Queue: classic, Jobs: 32_000, Batch: 64}, []string{rawAMQP, bare}},
		{trial{Row: "enqueue 1", Kind: "enqueue", Queue: quorum, Jobs: 2_000, Batch: 1}, plain},
	}
}
