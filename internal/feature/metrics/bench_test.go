package metrics_test

import (
	"log/slog"
	"testing"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/engineapi/eventkind"
	"github.com/goconsumer/consumer/internal/feature/metrics"
	"github.com/goconsumer/consumer/internal/shared/eventlog"
)

// BenchmarkListeners measures the cost of metrics and logging per successful job.
func BenchmarkListeners(b *testing.B) {
	counts := metrics.New().Listener()
	logs := eventlog.Listener(slog.New(slog.DiscardHandler), nil)
	job := &core.Job{ID: "job_1", Type: "order.paid", Attempt: 1}
	started := &core.Event{Kind: eventkind.Started, Process: "p", Job: job, Type: "order.*", Wait: time.Second}
	finished := &core.Event{Kind: eventkind.Finished, Process: "p", Job: job, Type: "order.*", Outcome: core.OutcomeSuccess, Cost: time.Millisecond}
	b.ReportAllocs()
	b.RunParallel(func(pb *testing.PB) {
		for pb.Next() {
			for _, e := range []*core.Event{started, finished} {
				counts(e)
				logs(e)
			}
		}
	})
}
