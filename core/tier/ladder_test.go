package tier_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/goconsumer/consumer/core/tier"
	"github.com/goconsumer/consumer/internal/base/units"
)

func ladder(t *testing.T, steps ...time.Duration) tier.Ladder {
	t.Helper()
	l, err := tier.NewLadder(steps)
	if err != nil {
		t.Fatal(err)
	}
	return l
}

func TestPlaceChoosesTheLargestTierThatFits(t *testing.T) {
	t.Parallel()
	l := ladder(t, 10*time.Second, time.Minute, 10*time.Minute, time.Hour, 24*time.Hour)
	for left, want := range map[time.Duration]time.Duration{
		-time.Second:                    0,
		0:                               0,
		9999 * time.Millisecond:         0,
		10 * time.Second:                10 * time.Second,
		59 * time.Second:                10 * time.Second,
		75 * time.Second:                time.Minute,
		23*time.Hour + 59*time.Minute:   time.Hour,
		24 * time.Hour:                  24 * time.Hour,
		200 * 24 * time.Hour:            24 * time.Hour,
		time.Duration(1<<63 - 1):        24 * time.Hour,
		time.Hour - 1:                   10 * time.Minute,
		time.Minute - time.Microsecond:  10 * time.Second,
		10*time.Minute + 30*time.Second: 10 * time.Minute,
	} {
		if got := l.Place(left); got != want {
			t.Errorf("%s left: tier %s, want %s", left, got, want)
		}
	}
	if got := (tier.Ladder{}).Place(time.Hour); got != 0 {
		t.Errorf("without tiers: tier %s, want the delay queue", got)
	}
}

func TestEveryDelayReachesTheDelayQueueInFewHopsAndOnTime(t *testing.T) {
	t.Parallel()
	l := ladder(t, 10*time.Second, time.Minute, 10*time.Minute, time.Hour, 24*time.Hour)
	const year = 365 * 24 * time.Hour
	for delay := time.Millisecond; delay < year; delay = delay*3/2 + 7*time.Millisecond {
		left, hops := delay, 0
		for step := l.Place(left); step > 0; step = l.Place(left) {
			left -= step
			hops++
		}
		if left < 0 || left >= 10*time.Second {
			t.Errorf("%s: %s remain in the delay queue, want 0 to 10s", delay, left)
		}
		if most := int(delay/(24*time.Hour)) + 23 + 5 + 9 + 5; hops > most {
			t.Errorf("%s: %d hops, want at most %d", delay, hops, most)
		}
	}
}

func TestTiersAreSortedAndCheckedAndNamed(t *testing.T) {
	t.Parallel()
	l := ladder(t, time.Hour, 1500*time.Millisecond, 90*time.Second)
	if got, want := l.Steps(), []time.Duration{1500 * time.Millisecond, 90 * time.Second, time.Hour}; !slices.Equal(got, want) {
		t.Errorf("steps %v, want %v", got, want)
	}
	// Queues and topics are named after their tier.
	for step, want := range map[time.Duration]string{
		10 * time.Second: "10s", time.Minute: "1m", 10 * time.Minute: "10m", 24 * time.Hour: "24h",
		90 * time.Second: "1m30s", 1500 * time.Millisecond: "1.5s", 50 * time.Millisecond: "50ms", time.Hour + time.Second: "1h0m1s",
	} {
		if got := units.FormatDuration(step); got != want {
			t.Errorf("%v is named %s, want %s", step, got, want)
		}
	}
	for _, bad := range [][]time.Duration{{0}, {-time.Second}, {time.Microsecond}, {1500 * time.Microsecond}, {time.Minute, time.Second, time.Minute}} {
		if _, err := tier.NewLadder(bad); err == nil || !strings.HasPrefix(err.Error(), "delay tier ") {
			t.Errorf("%v: error %v, want one that names the tier", bad, err)
		}
	}
}
