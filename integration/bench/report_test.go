package main

import (
	"math"
	"slices"
	"testing"
	"time"
)

func TestRatiosAreTakenWithinARepetition(t *testing.T) {
	t.Parallel()
	r := &report{Options: reportOptions{Broker: "redis"}, Samples: []sample{
		{1, "drain noop c10", rawLimit, values{"jobs_per_s": 100}}, {1, "drain noop c10", bare, values{"jobs_per_s": 90}},
		{2, "drain noop c10", bare, values{"jobs_per_s": 40}}, {2, "drain noop c10", rawLimit, values{"jobs_per_s": 50}},
		{3, "drain noop c10", rawLimit, values{"jobs_per_s": 10}}, {3, "drain noop c10", bare, values{"jobs_per_s": 7}},
	}}
	// The machine slows down from one repetition to the next; the ratios are 0.9, 0.8 and 0.7.
	if got, want := r.cell(redisFamily(), "drain noop c10", bare, "jobs_per_s"), "40 (0.8)"; got != want {
		t.Errorf("cell is %q, want %q", got, want)
	}
}

func TestMedian(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		series []float64
		want   float64
	}{{[]float64{3, 1, 2}, 2}, {[]float64{4, 1, 2, 3}, 2.5}} {
		if got := median(c.series); got != c.want {
			t.Errorf("median of %v is %v, want %v", c.series, got, c.want)
		}
	}
	if !math.IsNaN(median(nil)) {
		t.Error("median of nothing is a number")
	}
}

func TestALossAgainstTheReleaseMustStandOutFromTheNoise(t *testing.T) {
	t.Parallel()
	// The machine changes its speed between the pairs.
	before := []float64{100, 50, 200, 100}
	for _, c := range []struct {
		value string
		after []float64
		want  string
	}{
		{"jobs_per_s", []float64{92, 45, 186, 91}, verdictWorse},
		{"jobs_per_s", []float64{97, 49, 194, 96}, verdictSame},
		{"jobs_per_s", []float64{70, 60, 170, 95}, verdictUnclear},
		{"p50_ms", []float64{92, 45, 186, 91}, verdictSame},
		{"p50_ms", []float64{110, 54, 222, 109}, verdictWorse},
		{"p50_ms", nil, verdictMissing},
	} {
		got := change{value: c.value, before: before, after: c.after}.verdict()
		if got != c.want {
			t.Errorf("%s of %v: got %q, want %q", c.value, c.after, got, c.want)
		}
	}
}

func TestScaleKeepsSizesThatMeanSomething(t *testing.T) {
	t.Parallel()
	if got := shrink(100_000, 64, 0.01); got != 1000 {
		t.Errorf("100,000 by 0.01 is %d", got)
	}
	if got := shrink(64, 64, 0.01); got != 64 {
		t.Errorf("64 by 0.01 is %d, want the least", got)
	}
	if got := shrink(10*time.Second, time.Second, 0.01); got != time.Second {
		t.Errorf("10 s by 0.01 is %s, want the shortest", got)
	}
	if got := shrink(0, 64, 0.01); got != 0 {
		t.Errorf("nothing by 0.01 is %d", got)
	}
}

func TestEveryPublishedLineIsPlannedAndMeasured(t *testing.T) {
	t.Parallel()
	for _, f := range families() {
		if !hasResults(f) {
			continue
		}
		published, err := readReport(resultsOf(f))
		if err != nil {
			t.Fatal(err)
		}
		for _, h := range f.summary {
			isPlanned := slices.ContainsFunc(f.rows, func(r row) bool { return r.Row == h.row })
			isMeasured := slices.Contains(published.valueNames(h.row), h.value)
			if !isPlanned || !isMeasured {
				t.Errorf("%s, %s: planned %v, measured %v", f.name, h.label, isPlanned, isMeasured)
			}
		}
	}
}

func TestTheServersCPUTimeIsThatOfItsProcesses(t *testing.T) {
	t.Parallel()
	var u usage
	for _, stat := range []string{
		"7 (beam.smp) S 1 42 42 0 -1 0 0 0 0 0 150 50 0 0 20",
		"8 (a) b) S 1 42 42 0 -1 0 0 0 0 0 1 1 0 0 20",
		"9 (other) S 1 43 43 0 -1 0 0 0 0 0 900 900 0 0 20",
	} {
		if err := u.addProcess(stat, "42"); err != nil {
			t.Fatal(err)
		}
	}
	if want := 2020 * time.Millisecond; u.cpu != want {
		t.Errorf("group 42 used %s, want %s", u.cpu, want)
	}
}
