package track

import (
	"context"
	"encoding/json"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/engineapi/jobrun"
	"github.com/goconsumer/consumer/internal/shared/jobrecord"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/tracking"
)

func TestCancelSparesLaterMessagesWithoutATimestamp(t *testing.T) {
	var started atomic.Bool
	withSystem(t, tracking.Options{}, func(ctx context.Context, job *core.Job) error {
		if started.Swap(true) {
			return nil
		}
		return block(ctx, job)
	}, func(t *testing.T, s *system) {
		body := []byte(`{"jobId":"sync","jobType":"t"}`)
		s.broker.Push("q", body)
		s.after(time.Second, "sync", tracking.StateActive)
		testenv.Must(t, s.Cancel(s.ctx, "sync"))
		s.after(time.Second, "sync", tracking.StateDiscarded)
		s.broker.Push("q", body)
		s.after(time.Second, "sync", tracking.StateComplete)
		equal(t, "handler calls", s.calls.Load(), 2)
	})
}

func TestCancelCoversAForeignJobWhoseRetryWasNeverStored(t *testing.T) {
	f := newFixture(t, tracking.NewMemoryStore(), tracking.Options{})
	start, end := f.runOf("j", 1, core.OutcomeRequeued)
	start.RunID, end.RunID = 1, 1
	f.send(start, end)
	testenv.Must(t, f.Cancel(f.ctx, "j"))
	markers, err := f.store.markers(f.ctx, []string{"j"})
	testenv.Must(t, err)
	for _, redelivered := range []bool{true, false} {
		delivery := start.Subject
		delivery.RunID, delivery.Redelivered = 2, redelivered
		cancelled, _ := markers["j"].Cancels(&delivery)
		equal(t, "cancelled", cancelled, redelivered)
	}
}

func TestRepeatedWriteDoesNotReviveACancelledForeignJob(t *testing.T) {
	f := newFixture(t, tracking.NewMemoryStore(), tracking.Options{})
	_, end := f.runOf("j", 1, core.OutcomeRequeued)
	end.RunID = 1
	f.send(end)
	testenv.Must(t, f.Cancel(f.ctx, "j"))
	f.send(end)
	equal(t, "state", f.get("j").State, tracking.StateDiscarded)
}

// During an outage each host buffers its updates, so they can arrive in any order.
func TestLateUpdateDoesNotReviveAFinishedForeignJob(t *testing.T) {
	run := func(f *fixture, runID int64, attempt int, outcome core.Outcome) (start, end *update) {
		start, end = f.runOf("j", attempt, outcome)
		start.RunID, end.RunID, end.Attempt.FinishedAt = runID, runID, end.At
		return start, end
	}
	t.Run("cancelled", func(t *testing.T) {
		f := newFixture(t, tracking.NewMemoryStore(), tracking.Options{})
		start, late := run(f, 1, 1, jobrecord.OutcomeLost)
		f.send(start)
		testenv.Must(t, f.Cancel(f.ctx, "j"))
		_, drop := run(f, 3, 1, core.OutcomeDiscarded)
		drop.Redelivered = true
		f.send(drop, late)
		equal(t, "state", f.get("j").State, tracking.StateDiscarded)
	})
	t.Run("published again", func(t *testing.T) {
		f := newFixture(t, tracking.NewMemoryStore(), tracking.Options{})
		_, late := run(f, 1, 1, core.OutcomeRequeued)
		_, success := run(f, 3, 2, core.OutcomeSuccess)
		f.send(success)
		f.Published(f.ctx, "p", core.Outgoing{Job: newJob("j", "t", `["later"]`)})
		testenv.Must(t, f.Flush(f.ctx))
		f.send(late)
		equal(t, "payload", string(f.get("j").Payload), `["later"]`)
	})
}

func TestReportsMustBeUTF8(t *testing.T) {
	latin1 := []byte("\"caf\xe9\"")
	withSystem(t, tracking.Options{}, func(ctx context.Context, _ *core.Job) error {
		jobrun.ReportResult(ctx, latin1)
		return nil
	}, func(t *testing.T, s *system) {
		s.publish("j", time.Second, nil)
		wantError(t, s.SetResult(s.ctx, "j", latin1), tracking.ErrInvalid)
		wantError(t, s.SetProgress(s.ctx, "j", 1, 2, latin1), tracking.ErrInvalid)
		job := s.after(5*time.Second, "j", tracking.StateComplete)
		equal(t, "stored bytes", len(job.Result)+len(job.Progress.Data), 0)
		equal(t, "log", s.logTexts("j"), []string{"result not stored: it is not valid UTF-8"})
	})
}

func TestDeeplyNestedJobDoesNotBreakListings(t *testing.T) {
	withSystem(t, tracking.Options{}, answer, func(t *testing.T, s *system) {
		deep := strings.Repeat("[", 10_001) + strings.Repeat("]", 10_001)
		s.broker.Push("q", []byte(`{"jobId":"j","jobType":"t","payload":`+deep+`,"meta":{"a":`+deep+`}}`))
		s.after(time.Second, "j", tracking.StateComplete)
		page, err := s.List(s.ctx, tracking.Query{})
		testenv.Must(t, err)
		equal(t, "jobs", len(page.Jobs), 1)
		_, err = json.Marshal(page)
		testenv.Must(t, err)
	})
}
