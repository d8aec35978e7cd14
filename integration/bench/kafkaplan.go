package main

import "time"

// kafkaRows is every row at full size. Keys are the orders' ids, so that each job has a
// key of its own.
func kafkaRows() []row {
	const partitions, io = 8, 5 * time.Millisecond
	everyone := []string{rawKafka, bare, watermillSarama}
	limited := []string{rawKafka, bare}
	return []row{
		{trial{Row: "drain noop c10", Kind: "drain", Partitions: partitions, Jobs: 100_000, Concurrency: 10}, everyone},
		{trial{Row: "drain noop c64", Kind: "drain", Partitions: partitions, Jobs: 100_000, Concurrency: 64}, everyone},
		{trial{Row: "drain io5ms c64", Kind: "drain", Partitions: partitions, Jobs: 20_000, Concurrency: 64, Sleep: io}, everyone},
		{trial{Row: "one partition io5ms c64", Kind: "drain", Partitions: 1, Jobs: 40_000, Concurrency: 64, Sleep: io}, []string{rawKafka, bare, sleeping}},
		{trial{Row: "drain 1M noop c64", Kind: "drain", Partitions: partitions, Jobs: 1_000_000, Concurrency: 64}, limited},
		{trial{Row: "latency", Kind: "latency", Partitions: partitions, Jobs: 800, Concurrency: 10}, everyone},
		{trial{Row: "retry 100ms", Kind: "retry", Partitions: partitions, Jobs: 64, Concurrency: 64}, []string{bare, watermillSarama}},
		{trial{Row: "idle 10s", Kind: "idle", Partitions: partitions, Concurrency: 10, Over: 10 * time.Second}, everyone},
		{trial{Row: "enqueue 64", Kind: "enqueue", Partitions: partitions, Jobs: 64_000, Batch: 64}, limited},
		{trial{Row: "enqueue 1", Kind: "enqueue", Partitions: partitions, Jobs: 2_000, Batch: 1}, everyone},
	}
}
