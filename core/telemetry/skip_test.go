package telemetry_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/core/telemetry"
	"github.com/goconsumer/consumer/internal/engineapi/eventkind"
)

func discarded(jobType, reason string) core.Event {
	return core.Event{Kind: eventkind.Finished, Process: "p", Outcome: core.OutcomeDiscarded, Reason: reason, Job: &core.Job{Type: jobType}}
}

func TestEachSkippedTypeIsLoggedOnceUpToALimit(t *testing.T) {
	t.Parallel()
	var events []core.Event
	for i := range 600 {
		events = append(events, discarded(fmt.Sprint("type", i/2), core.ReasonUnregistered))
	}
	shown := map[any]int{}
	for _, line := range logged(t, nil, events...) {
		if line["level"] == "INFO" && line["msg"] == "job.skipped" {
			shown[line["jobType"]]++
		}
	}
	if len(shown) != 200 || shown["type0"] != 1 {
		t.Errorf("%d types are logged, the first %d times", len(shown), shown["type0"])
	}
}

func TestSkippedJobsAreCountedApartFromOtherDiscardedOnes(t *testing.T) {
	t.Parallel()
	m := telemetry.NewMetrics()
	for _, reason := range []string{core.ReasonUnregistered, "expired"} {
		m.Listener()(new(discarded("t", reason)))
	}
	if got := scrape(t, m); !strings.Contains(got, `consumer_jobs_skipped_total{process="p"} 1`) {
		t.Error(got)
	}
}
