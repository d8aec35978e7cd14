package main

import (
	"path/filepath"
	"testing"

	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/testredis"
)

// A changed default can leave a contender with jobs that never finish.
func TestEachFeatureFinishesItsTrials(t *testing.T) {
	testredis.Start(t).Kill() // skips the test where there is no server
	out := filepath.Join(t.TempDir(), "report.json")
	testenv.Must(t, measure(t.Context(), options{broker: "features", summary: true, reps: 1, scale: 0.01, out: out}))
	r, err := readReport(out)
	testenv.Must(t, err)
	if len(r.Samples) == 0 {
		t.Fatal("no trial ran")
	}
	for _, s := range r.Samples {
		if rate := s.Values["jobs_per_s"]; rate <= 0 {
			t.Errorf("%s, %s: %v jobs/s", s.Row, s.Contender, rate)
		}
	}
}
