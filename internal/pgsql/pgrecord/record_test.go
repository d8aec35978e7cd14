package pgrecord

import (
	"encoding/json"
	"testing"
	"time"

	"github.com/goconsumer/consumer/internal/shared/jobrecord"
)

func TestTheColumnOfAttemptsIsTheirJSON(t *testing.T) {
	start := time.Date(2026, 3, 4, 5, 6, 7, 0, time.UTC)
	var attempts []jobrecord.Attempt
	var elements []attempt
	for _, a := range []attempt{
		{},
		{Number: 1, Version: 1, Worker: "host:7", StartedAt: start},
		{Number: 12, Version: 3, Worker: `a"\é`, StartedAt: start, FinishedAt: start.Add(120 * time.Microsecond), Outcome: "dead", Error: "a\nb"},
	} {
		attempts = append(attempts, jobrecord.Attempt(a))
		elements = append(elements, a)
		encoded, _ := json.Marshal(elements)
		got, want := AttemptsColumn(attempts...), string(encoded)
		if got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}
