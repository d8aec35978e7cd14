package pgrecord

import (
	"testing"
	"time"
)

func TestTheColumnOfOneAttemptIsItsJSON(t *testing.T) {
	start := time.Date(2026, 3, 4, 5, 6, 7, 0, time.UTC)
	for _, a := range []Attempt{
		{},
		{Number: 1, Version: 1, Worker: "host:7", StartedAt: start},
		{Number: 12, Version: 3, Worker: `a"\é`, StartedAt: start, FinishedAt: start.Add(120 * time.Microsecond), Outcome: "dead", Error: "a\nb"},
	} {
		got, want := a.Column(), encode([]Attempt{a})
		if got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}
