// Package delaytiers reads the delay_tiers key.
package delaytiers

import (
	"slices"
	"time"

	"github.com/goconsumer/consumer/core/tier"
	"github.com/goconsumer/consumer/internal/base/units"
	"github.com/goconsumer/consumer/transport"
	"github.com/goconsumer/consumer/transport/schema"
)

// maxSmallestTier bounds the smallest tier, because shorter delays are held in memory.
const maxSmallestTier = 10 * time.Minute

// Key is the delay_tiers key, shared by transports that use package tier.
func Key() schema.Key {
	return schema.Key{Name: "delay_tiers", List: schema.Duration(time.Millisecond),
		Doc: "Waiting times of the delay queues or topics. The default is [10s, 1m, 10m, 1h, 24h]."}
}

// Get validates and returns the process's delay_tiers. nil means the default.
func Get(p transport.Process) []time.Duration {
	const key = "delay_tiers"
	tiers := transport.List[time.Duration](p, key)
	if tiers == nil {
		return nil
	}
	_, err := tier.NewLadder(tiers)
	switch {
	case len(tiers) == 0:
		p.Errorf(key, "is empty: leave it out for the default, or name at least one tier")
	case err != nil:
		p.Errorf(key, "is invalid: %s", err)
	case slices.Min(tiers) > maxSmallestTier:
		p.Errorf(key, "has no tier of at most %s: jobs with less to wait than the smallest are held in memory; add one", units.FormatDuration(maxSmallestTier))
	}
	return tiers
}

// Default returns the tiers of a process that configures none.
func Default() []time.Duration {
	return []time.Duration{10 * time.Second, time.Minute, 10 * time.Minute, time.Hour, 24 * time.Hour}
}
