package breaker

import (
	"testing"
	"time"

	"github.com/goconsumer/consumer/internal/config"
)

// A job can be postponed just after its breaker has closed, and the record of that may last for hours.
func TestPostponementDoesNotLastAsLongAsTheRecord(t *testing.T) {
	b := &board{settings: config.CircuitBreaker{ProbeInterval: interval}}
	later := b.nowLocked().add(time.Hour)
	for name, c := range map[string]struct {
		record record
		limit  time.Duration
	}{
		"closed":     {record{Expires: later}, interval},
		"recovering": {record{State: Recovering, Expires: later}, 2 * time.Minute},
		"open":       {record{State: Open, ProbeAt: later, Expires: later}, 2 * time.Minute},
	} {
		var longest time.Duration
		for range 100 {
			longest = max(longest, b.delayLocked(c.record))
		}
		if longest > c.limit {
			t.Errorf("%s: a job is postponed for %s, want at most %s", name, longest, c.limit)
		}
	}
}
