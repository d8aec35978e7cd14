package keylimit

import (
	"time"

	"github.com/goconsumer/consumer/internal/config"
)

// Value has the limits of one key. A zero field stands for the process's setting. The names of the fields are stored.
type Value struct {
	Concurrency int `json:"concurrency,omitempty"`
	// Rate jobs may start in each period Per. A stored Rate has a Per, so a new period in the config does not change its meaning.
	Rate int           `json:"rate,omitempty"`
	Per  time.Duration `json:"per,omitempty"`
}

// ApplyToRate returns a process's rate limit as it applies to the key.
func (v Value) ApplyToRate(limit config.RateLimit) config.RateLimit {
	if v.Rate > 0 {
		limit.Limit = v.Rate
		limit.Per = v.Per
		limit.Burst = min(limit.Burst, v.Rate)
	}
	return limit
}

// Values has the keys of one process that have their own value. A key is the result of core.Job.KeyBy.
type Values map[string]Value

// Changed returns the keys that have another value in next, or only in one of the two.
func (v Values) Changed(next Values) (keys []string) {
	for key, value := range next {
		if v[key] != value {
			keys = append(keys, key)
		}
	}
	for key := range v {
		_, stays := next[key]
		if !stays {
			keys = append(keys, key)
		}
	}
	return keys
}
