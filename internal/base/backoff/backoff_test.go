package backoff

import (
	"math"
	"testing"
	"time"
)

func TestStepDoublesUpToTheLimit(t *testing.T) {
	usual := Policy{First: time.Second, Limit: 5 * time.Second}
	for _, c := range []struct {
		policy   Policy
		failures int
		want     time.Duration
	}{
		{usual, 0, time.Second},
		{usual, 1, time.Second},
		{usual, 3, 4 * time.Second},
		{usual, 4, 5 * time.Second},
		{usual, math.MaxInt, 5 * time.Second},
		{Policy{First: time.Minute, Limit: time.Second}, 1, time.Second},
		{Policy{First: time.Hour, Limit: math.MaxInt64}, 30, math.MaxInt64},
		{Policy{}, 7, 0},
	} {
		got := c.policy.Step(c.failures)
		if got != c.want {
			t.Errorf("%+v after %d failures: %s, want %s", c.policy, c.failures, got, c.want)
		}
	}
}

func TestDelayVariesOverTheUpperHalfOfTheStep(t *testing.T) {
	policy := Policy{First: time.Second, Limit: time.Minute}
	seen := map[time.Duration]bool{}
	for range 100 {
		delay := policy.Delay(3)
		if delay < 2*time.Second || delay > 4*time.Second {
			t.Fatalf("delay %s, want 2s to 4s", delay)
		}
		seen[delay] = true
	}
	if len(seen) == 1 {
		t.Error("all delays are equal")
	}
}
