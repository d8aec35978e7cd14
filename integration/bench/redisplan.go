package main

import (
	"slices"
	"time"
)

// redisRows is every row at full size.
func redisRows() []row {
	raw := []string{rawLimit, rawMoves}
	peers := []string{watermillName, asynqName}
	everyone := slices.Concat(raw, []string{bare}, peers)
	return []row{
		{trial{Row: "drain noop c10", Kind: "drain", Jobs: 100_000, Concurrency: 10}, everyone},
		{trial{Row: "drain noop c64", Kind: "drain", Jobs: 100_000, Concurrency: 64}, slices.Concat(raw, []string{bare, full}, peers)},
		{trial{Row: "drain io5ms c64", Kind: "drain", Jobs: 20_000, Concurrency: 64, Sleep: 5 * time.Millisecond}, everyone},
		{trial{Row: "drain 1M noop c64", Kind: "drain", Jobs: 1_000_000, Concurrency: 64}, []string{rawLimit, bare}},
		{trial{Row: "drain 64KiB c64", Kind: "drain", Jobs: 4000, Concurrency: 64, Padding: 64 << 10}, []string{rawLimit, bare}},
		{trial{Row: "latency", Kind: "latency", Jobs: 800, Concurrency: 10}, everyone},
		{trial{Row: "retry 100ms", Kind: "retry", Jobs: 64, Concurrency: 64}, slices.Concat([]string{bare}, peers)},
		{trial{Row: "idle 10s", Kind: "idle", Concurrency: 10, Over: 10 * time.Second}, everyone},
		{trial{Row: "enqueue 64", Kind: "enqueue", Jobs: 128_000, Batch: 64}, []string{rawLimit, bare, watermillName}},
		{trial{Row: "enqueue 1", Kind: "enqueue", Jobs: 20_000, Batch: 1}, slices.Concat([]string{rawLimit, bare}, peers)},
		{trial{Row: "promote 100k due", Kind: "promote", Jobs: 100_000, Concurrency: 64}, []string{bare}},
		{trial{Row: "10k due in 10s", Kind: "lateness", Jobs: 10_000, Concurrency: 64, Over: 10 * time.Second}, []string{bare}},
	}
}
