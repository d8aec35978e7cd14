package metrics_test

import (
	"context"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/engineapi/eventkind"
	"github.com/goconsumer/consumer/internal/feature/metrics"
)

func TestSeriesAreZeroBeforeTheFirstJob(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := metrics.New()
		watchQueue(m, "p", func(context.Context) (core.QueueStats, error) { return core.QueueStats{Ready: new(int64)}, nil })
		m.ExpectTypes("p", "order.*")
		got := scrape(t, m)
		for _, series := range []string{
			`jobs_total{outcome="dead",process="p",type="order.*"}`, `jobs_total{outcome="dead",process="p",type="other"}`,
			`redeliveries_total{cause="orphan",process="p"}`, `queue_oldest_seconds{process="p"}`,
		} {
			if !strings.Contains(got, "consumer_"+series+" 0") {
				t.Errorf("%s is missing", series)
			}
		}
	})
}

func TestATypeHasOneSeriesUntilItHasRun(t *testing.T) {
	m := metrics.New()
	m.ExpectTypes("p", "idle", "busy")
	m.Listener()(&core.Event{Kind: eventkind.Finished, Process: "p", Type: "busy", Outcome: core.OutcomeSuccess, Cost: time.Second})
	got := scrape(t, m)
	if n := strings.Count(got, `type="idle"`); n != 1 {
		t.Errorf("a type that has not run has %d series", n)
	}
	for _, series := range []string{`jobs_total{outcome="requeued",process="p",type="busy"} 0`, `job_duration_seconds_count{process="p",type="busy"} 1`} {
		if !strings.Contains(got, series) {
			t.Errorf("%s is missing", series)
		}
	}
}

func TestFrozenBrokersShareOneScrapeDeadline(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := metrics.New()
		for _, process := range []string{"a", "b", "c"} {
			watchQueue(m, process, func(ctx context.Context) (core.QueueStats, error) {
				<-ctx.Done()
				return core.QueueStats{}, ctx.Err()
			})
		}
		start := time.Now()
		scrape(t, m)
		if took := time.Since(start); took != time.Second {
			t.Errorf("the scrape took %v, want 1s", took)
		}
		time.Sleep(time.Minute) // lets the inspections time out
	})
}

func TestTheAgeOfASampleCountsFromWhenItWasTaken(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := metrics.New()
		takenAt := map[string]time.Time{"shared": time.Now().Add(-7 * time.Second), "undated": {}}
		for process, at := range takenAt {
			m.WatchQueueSamples(process, func(context.Context) (core.QueueStats, time.Time, error) { return core.QueueStats{}, at, nil })
		}
		got := scrape(t, m)
		for _, series := range []string{`{process="shared"} 7`, `{process="undated"} 0`} {
			if !strings.Contains(got, "consumer_queue_sample_age_seconds"+series) {
				t.Errorf("%s is missing", series)
			}
		}
	})
}

// watchQueue watches a queue whose statistics are taken at each call.
func watchQueue(m *metrics.Metrics, process string, inspect func(context.Context) (core.QueueStats, error)) {
	m.WatchQueueSamples(process, func(ctx context.Context) (core.QueueStats, time.Time, error) {
		stats, err := inspect(ctx)
		return stats, time.Now(), err
	})
}
