package core

import (
	"math/rand/v2"
	"time"
)

// backoffAt returns the delay after the nth consecutive failure, counted from 1. It doubles up to
// limit, with jitter over its upper half so that consumers do not retry in step.
func backoffAt(first, limit time.Duration, n int) time.Duration {
	d := limit
	if n < 32 && first<<(n-1) < limit {
		d = first << (n - 1)
	}
	return d/2 + rand.N(d/2+1)
}
