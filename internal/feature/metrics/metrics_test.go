package metrics_test

import (
	"context"
	"errors"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/goleak"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/engineapi/eventkind"
	"github.com/goconsumer/consumer/internal/engineapi/jobrun"
	"github.com/goconsumer/consumer/internal/engineapi/snapshot"
	"github.com/goconsumer/consumer/internal/feature/metrics"
	"github.com/goconsumer/consumer/internal/host"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// scrape returns the lines of our own metrics.
func scrape(t *testing.T, m *metrics.Metrics) string {
	t.Helper()
	answer := httptest.NewRecorder()
	m.Handler().ServeHTTP(answer, httptest.NewRequest("GET", "/metrics", nil))
	if answer.Code != 200 {
		t.Fatalf("scrape: %d %s", answer.Code, answer.Body)
	}
	var own []string
	for line := range strings.Lines(answer.Body.String()) {
		if strings.HasPrefix(line, "consumer_") {
			own = append(own, line)
		}
	}
	return strings.Join(own, "")
}

func TestEveryEventIsCountedUnderItsName(t *testing.T) {
	t.Parallel()
	m := metrics.New()
	listen := m.Listener()
	job := &core.Job{ID: "job_1", Type: "from the wire"}
	for _, e := range []core.Event{
		{Kind: eventkind.Started, Job: job, Type: "order.*", Wait: 2 * time.Second},
		{Kind: eventkind.Finished, Job: job, Type: "order.*", Outcome: core.OutcomeSuccess, Cost: 20 * time.Millisecond},
		{Kind: eventkind.Finished, Job: job, Type: "order.*", Outcome: core.OutcomeSuccess, Cost: 20 * time.Millisecond},
		{Kind: eventkind.Finished, Job: job, Type: "order.*", Outcome: core.OutcomeRequeued, Cost: 20 * time.Millisecond},
		{Kind: eventkind.Finished, Type: "other", Outcome: core.OutcomeDead},
		{Kind: eventkind.Finished, Outcome: core.OutcomeDiscarded},
		{Kind: core.EventDelayLate, Wait: 3 * time.Millisecond},
		{Kind: eventkind.SettleError, N: 3},
		{Kind: eventkind.Stale, Job: job},
		{Kind: core.EventRedelivered, Cause: "orphan", N: 4},
		{Kind: core.EventDeadOverflow, N: 2},
		{Kind: eventkind.PriorityIgnored, Job: job},
		{Kind: eventkind.Published, N: 7},
	} {
		e.Process = "p"
		listen(&e)
	}
	got := scrape(t, m)
	for _, want := range []string{
		`consumer_jobs_total{outcome="success",process="p",type="order.*"} 2`,
		`consumer_jobs_total{outcome="requeued",process="p",type="order.*"} 1`,
		`consumer_jobs_total{outcome="dead",process="p",type="other"} 1`,
		`consumer_jobs_total{outcome="discarded",process="p",type="other"} 1`,
		`consumer_job_duration_seconds_count{process="p",type="order.*"} 3`,
		`consumer_job_wait_seconds_sum{process="p"} 2`,
		`consumer_delay_error_seconds_count{process="p"} 1`,
		`consumer_settle_errors_total{process="p"} 1`,
		`consumer_stale_settlements_total{process="p"} 1`,
		`consumer_redeliveries_total{cause="orphan",process="p"} 4`,
		`consumer_dead_letter_overflow_total{process="p"} 2`,
		`consumer_priority_ignored_total{process="p"} 1`,
		`consumer_published_total{process="p"} 7`,
	} {
		if !strings.Contains(got, want+"\n") {
			t.Errorf("no line %s", want)
		}
	}
	if strings.Contains(got, "wire") {
		t.Errorf("text from the wire became a label:\n%s", got)
	}
}

func TestProcessGaugesExportTheSamples(t *testing.T) {
	t.Parallel()
	m := metrics.New()
	m.WatchProcesses(func() []host.ProcessSample {
		return []host.ProcessSample{{Process: "a", Up: true, Inflight: 3, Stuck: 1, Restarts: 2}, {Process: "b"}}
	})
	got := scrape(t, m)
	for _, want := range []string{
		`consumer_process_up{process="a"} 1`, `consumer_process_up{process="b"} 0`,
		`consumer_inflight{process="a"} 3`, `consumer_handlers_stuck{process="a"} 1`,
		`consumer_process_restarts_total{process="a"} 2`,
	} {
		if !strings.Contains(got, want+"\n") {
			t.Errorf("no line %s in\n%s", want, got)
		}
	}
}

func TestPanicInAMetricsCallbackIsRecovered(t *testing.T) {
	t.Parallel()
	m := metrics.New()
	m.WatchProcesses(func() []host.ProcessSample { panic("boom") })
	watchQueue(m, "p", func(context.Context) (core.QueueStats, error) { panic("boom") })
	m.Listener()(&core.Event{Kind: eventkind.Stale, Process: "p"})
	if got := scrape(t, m); !strings.Contains(got, `consumer_stale_settlements_total{process="p"} 1`) {
		t.Errorf("the other metrics are gone:\n%s", got)
	}
}

func TestErrorCountersStartAtZero(t *testing.T) {
	t.Parallel()
	m := metrics.New()
	watchQueue(m, "p", func(context.Context) (core.QueueStats, error) { return core.QueueStats{}, nil })
	got := scrape(t, m)
	for _, name := range []string{
		"settle_errors_total", "stale_settlements_total", "dead_letter_overflow_total", "priority_ignored_total",
		"published_total", "job_wait_seconds_count", "delay_error_seconds_count",
	} {
		if !strings.Contains(got, "consumer_"+name+`{process="p"} 0`) {
			t.Errorf("there is no %s:\n%s", name, got)
		}
	}
}

func TestUnwatchedQueueIsNotExported(t *testing.T) {
	t.Parallel()
	m := metrics.New()
	ready := int64(5)
	for _, process := range []string{"p", "q"} {
		watchQueue(m, process, func(context.Context) (core.QueueStats, error) { return core.QueueStats{Ready: &ready}, nil })
	}
	m.UnwatchQueue("p")
	if got := scrape(t, m); strings.Contains(got, `consumer_queue_ready{process="p"}`) || !strings.Contains(got, `consumer_queue_ready{process="q"} 5`) {
		t.Errorf("got\n%s", got)
	}
}

func TestInspectionIsRateLimitedAndDoesNotBlockScrapes(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		m := metrics.New()
		var asked atomic.Int32
		var slow, broken atomic.Bool
		ready, dead := int64(5), int64(2)
		watchQueue(m, "p", func(ctx context.Context) (core.QueueStats, error) {
			asked.Add(1)
			if slow.Load() {
				<-ctx.Done()
				return core.QueueStats{}, ctx.Err()
			}
			if broken.Load() {
				return core.QueueStats{}, errors.New("down")
			}
			return core.QueueStats{Ready: &ready, Dead: &dead}, nil
		})
		for range 10 {
			got := scrape(t, m)
			if !strings.Contains(got, `consumer_queue_ready{process="p"} 5`) || !strings.Contains(got, `consumer_queue_dead{process="p"} 2`) {
				t.Errorf("got\n%s", got)
			}
			if strings.Contains(got, "kafka_lag") || strings.Contains(got, "queue_oldest") {
				t.Errorf("the broker did not report this:\n%s", got)
			}
		}
		if n := asked.Load(); n != 1 {
			t.Errorf("asked %d times at once", n)
		}

		slow.Store(true)
		time.Sleep(10 * time.Second)
		begin := time.Now()
		if got := scrape(t, m); !strings.Contains(got, `consumer_queue_ready{process="p"} 5`) {
			t.Errorf("the last answer is gone:\n%s", got)
		}
		if d := time.Since(begin); d != time.Second {
			t.Errorf("a scrape took %v", d)
		}
		time.Sleep(10 * time.Second) // the running inspection times out

		slow.Store(false)
		broken.Store(true)
		time.Sleep(30 * time.Second)
		if got := scrape(t, m); strings.Contains(got, "queue_ready") {
			t.Errorf("an answer of a minute ago is shown:\n%s", got)
		}
	})
}

func TestRiskIsExportedUntilResolved(t *testing.T) {
	t.Parallel()
	resolved := core.Event{Kind: eventkind.Risks, Process: "p", Cause: "policy"}
	found := resolved
	found.N, found.Risks = 1, []snapshot.Risk{{Object: "orders.dead", Problem: "expires", Fix: "clear it"}}
	m := metrics.New()
	for i, e := range []core.Event{found, resolved} {
		m.Listener()(&e)
		if got := scrape(t, m); !strings.Contains(got, `consumer_broker_risks{check="policy",process="p"} `+[]string{"1", "0"}[i]) {
			t.Errorf("after event %d:\n%s", i, got)
		}
	}
}

func discarded(jobType, reason string) core.Event {
	return core.Event{Kind: eventkind.Finished, Process: "p", Outcome: core.OutcomeDiscarded, Reason: reason, Job: &core.Job{Type: jobType}}
}

func TestSkippedJobsAreCountedApartFromOtherDiscardedOnes(t *testing.T) {
	t.Parallel()
	m := metrics.New()
	for _, reason := range []string{jobrun.ReasonUnregistered, "expired"} {
		m.Listener()(new(discarded("t", reason)))
	}
	if got := scrape(t, m); !strings.Contains(got, `consumer_jobs_skipped_total{process="p"} 1`) {
		t.Error(got)
	}
}
