package status

import (
	"testing"
	"time"

	"github.com/goconsumer/consumer/internal/feature/outcome"
)

func TestDeferralPeriodJoinsTheStreaksOfAllHosts(t *testing.T) {
	minute := func(n int) time.Time { return time.Date(2026, 1, 1, 0, n, 0, 0, time.UTC) }
	deferred := func(since, latest, due int) outcome.Streak {
		return outcome.Streak{IsDeferred: true, Since: minute(since), Latest: outcome.Failure{At: minute(latest), RetryAt: minute(due)}}
	}
	failed := deferred(0, 9, 10)
	failed.IsDeferred = false
	for name, c := range map[string]struct {
		streaks []outcome.Streak
		minutes float64
	}{
		"no streak":                {nil, 0},
		"hosts take turns":         {[]outcome.Streak{deferred(8, 11, 12), deferred(0, 3, 4), deferred(4, 7, 8)}, 11},
		"one streak within others": {[]outcome.Streak{deferred(0, 20, 21), deferred(1, 2, 3), deferred(15, 16, 17)}, 20},
		"a long delay":             {[]outcome.Streak{deferred(0, 0, 30), deferred(30, 30, 60)}, 30},
		"a long gap":               {[]outcome.Streak{deferred(0, 3, 4), deferred(10, 11, 12)}, 1},
		"failures do not count":    {[]outcome.Streak{failed, deferred(4, 6, 7)}, 2},
	} {
		since, latest := deferralPeriod(c.streaks)
		if latest.Sub(since).Minutes() != c.minutes {
			t.Errorf("%s: from %s to %s, want %v minutes", name, since, latest, c.minutes)
		}
	}
}
