package manage_test

import (
	"cmp"
	"context"
	"errors"
	"testing"
	"time"

	"github.com/goconsumer/consumer/core/drivertest"
	"github.com/goconsumer/consumer/deadletter"
	"github.com/goconsumer/consumer/internal/deadops"
	"github.com/goconsumer/consumer/internal/ops/manage"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/sim"
	"github.com/goconsumer/consumer/tracking"
)

// failFirstRun runs the job j until its record has a state.
func (s *site) failFirstRun(jobType string, want tracking.State) {
	s.T.Helper()
	s.startHost()
	s.publish("j", jobType, 0)
	sim.Advance(time.Second)
	job, err := s.jobs.Get(s.T.Context(), "j")
	if err != nil || job.State != want {
		s.T.Fatalf("the job is %s, want %s: %v", job.State, want, err)
	}
}

func TestOperationOnADeadJobWaitsForItsLetter(t *testing.T) {
	byID := deadletter.Filter{ID: "j"}
	one := func(n int, err error) error {
		if n != 1 {
			return cmp.Or(err, deadletter.ErrNotFound)
		}
		return err
	}
	apply := func(action manage.Action) func(context.Context, *manage.Jobs, *manage.DeadLetters) error {
		return func(ctx context.Context, jobs *manage.Jobs, _ *manage.DeadLetters) error {
			report, err := jobs.Apply(ctx, action, tracking.Selection{State: tracking.StateDead}, tracking.ActionOptions{})
			return one(report.Done, err)
		}
	}
	for name, c := range map[string]struct {
		do            func(context.Context, *manage.Jobs, *manage.DeadLetters) error
		runs, letters int
	}{
		"retry": {runs: 2, do: func(ctx context.Context, jobs *manage.Jobs, _ *manage.DeadLetters) error { return jobs.Retry(ctx, "j") }},
		"remove": {runs: 1, do: func(ctx context.Context, jobs *manage.Jobs, _ *manage.DeadLetters) error {
			return jobs.Remove(ctx, "j")
		}},
		"bulk retry":  {runs: 2, do: apply(manage.ActionRetry)},
		"bulk remove": {runs: 1, do: apply(manage.ActionRemove)},
		"show": {runs: 1, letters: 1, do: func(ctx context.Context, _ *manage.Jobs, letters *manage.DeadLetters) error {
			found := 0
			err := letters.Select(ctx, byID, func(*deadletter.Entry) error {
				found++
				return nil
			})
			return one(found, err)
		}},
		"replay": {runs: 2, do: func(ctx context.Context, _ *manage.Jobs, letters *manage.DeadLetters) error {
			report, err := letters.Replay(ctx, "", deadletter.Filter{Where: deadletter.IDs{"j", "unknown"}}, deadops.ReplayOptions{})
			return one(report.Replayed, err)
		}},
		"purge": {runs: 1, do: func(ctx context.Context, _ *manage.Jobs, letters *manage.DeadLetters) error {
			return one(letters.Purge(ctx, byID, deadops.PurgeOptions{}))
		}},
		"edit": {runs: 2, do: func(ctx context.Context, _ *manage.Jobs, letters *manage.DeadLetters) error {
			return letters.ReplayEdited(ctx, manage.DeadEdit{ID: "j", Payload: []byte("{}")})
		}},
	} {
		t.Run(name, func(t *testing.T) {
			onSite(t, func(t *testing.T, s *site) {
				s.letters.delay = 2 * manage.UsualSettlement
				s.failFirstRun("dies", tracking.StateDead)
				if len(s.letters.Entries()) > 0 {
					t.Fatal("the letter is stored already")
				}
				letters, err := manage.OpenDeadLetters(t.Context(), s.client.ForManage(), "p")
				testenv.Must(t, err)
				testenv.Must(t, c.do(t.Context(), s.jobs, letters))
				sim.Advance(time.Minute)
				if runs, left := int(s.runs.Load()), len(s.letters.Entries()); runs != c.runs || left != c.letters {
					t.Errorf("%d runs and %d letters, want %d and %d", runs, left, c.runs, c.letters)
				}
			})
		})
	}
}

func TestLetterThatIsGoneIsNotFound(t *testing.T) {
	onSite(t, func(t *testing.T, s *site) {
		s.failFirstRun("dies", tracking.StateDead)
		_, err := s.letters.Remove(t.Context(), s.letters.Entries())
		testenv.Must(t, err)
		letters, err := manage.OpenDeadLetters(t.Context(), s.client.ForManage(), "p")
		testenv.Must(t, err)
		ctx, cancel := context.WithTimeout(t.Context(), 2*manage.UsualSettlement)
		defer cancel()
		err = letters.ReplayEdited(ctx, manage.DeadEdit{ID: "j", Payload: []byte("{}")})
		if !errors.Is(err, deadletter.ErrNotFound) {
			t.Errorf("got %v", err)
		}
	})
}

func TestOperationOnAFailedJobCoversTheRetryThatIsStoredLater(t *testing.T) {
	for name, c := range map[string]struct {
		do   func(*manage.Jobs, context.Context, string) error
		runs int64
	}{"retry": {(*manage.Jobs).Retry, 2}, "cancel": {(*manage.Jobs).Cancel, 1}, "remove": {(*manage.Jobs).Remove, 1}} {
		t.Run(name, func(t *testing.T) {
			onSite(t, func(t *testing.T, s *site) {
				hold := make(chan struct{})
				s.broker.Inject(drivertest.Fault{Op: drivertest.OpSettle, Times: 1, Hold: hold})
				s.failFirstRun("fails", tracking.StateFailed)
				testenv.Must(t, c.do(s.jobs, t.Context(), "j"))
				close(hold)
				sim.Advance(10 * time.Minute)
				if runs, left := s.runs.Load(), s.broker.Held("q").Waiting(); runs != c.runs || left != 0 {
					t.Errorf("%d runs and %d messages left, want %d runs", runs, left, c.runs)
				}
			})
		})
	}
}
