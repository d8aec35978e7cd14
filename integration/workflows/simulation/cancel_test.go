package simulation

import (
	"fmt"
	"testing"
	"time"

	"github.com/goconsumer/consumer/internal/feature/workflow/model"
	"github.com/goconsumer/consumer/internal/ops/observe"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/sim/wired"
	"github.com/goconsumer/consumer/tracking"
)

func TestCancelDoesWhatJobsCancelDoes(t *testing.T) {
	for _, tracked := range []bool{true, false} {
		configure := func(s *simulation) {
			if !tracked {
				s.reconfigure("tracking: {store: memory}", "")
			}
		}
		for _, force := range []bool{true, false} {
			simulate(t, fmt.Sprintf("a step in a bulk batch never starts, tracked=%t, force=%t", tracked, force), "", func(t *testing.T, s *simulation) {
				configure(s)
				s.work()
				s.submit("a bulk")
				s.after(time.Second, model.Running, "")
				testenv.Must(t, s.workflows.Cancel(t.Context(), "w", force))
				s.after(time.Minute, model.Cancelled, "")
			})
		}
		simulate(t, fmt.Sprint("delayed steps are not counted and leave no dead letter, tracked=", tracked), "", func(t *testing.T, s *simulation) {
			configure(s)
			s.work()
			s.submit(numbered(5, "s# ok 20m")...)
			testenv.Must(t, s.workflows.Cancel(t.Context(), "w", false))
			s.after(soon, model.Cancelled, "")
			stats, err := observe.Stats(t.Context(), s.client.Queues, "p")
			testenv.Must(t, err)
			if *stats.Delayed != 0 {
				t.Errorf("%d jobs count as delayed", *stats.Delayed)
			}
			if tracked {
				if record, err := s.jobs.Get(t.Context(), s.step("s0").JobID); err != nil || record.State != tracking.StateDiscarded {
					t.Errorf("the record is %+v: %v", record, err)
				}
			}
			s.ran(21*time.Minute, "") // beyond the retention
			if held := s.p.Held("p"); held.Waiting()+len(held.Dead) > 0 || len(s.State.Snapshot()) > 0 {
				t.Errorf("the broker has %+v, and the store %v", held, s.State.Snapshot())
			}
		})
	}
}

func TestStepsStayInTheirQueueDuringAnOutage(t *testing.T) {
	const steps = 1000
	simulate(t, "of 15 s", "", func(t *testing.T, s *simulation) {
		s.submit(numbered(steps, "s# ok")...)
		s.State.Down.Store(true)
		s.work()
		for range 150 {
			time.Sleep(100 * time.Millisecond)
			if held := s.p.Held("p"); len(held.Delayed) > 0 {
				t.Fatalf("%d steps were postponed", len(held.Delayed))
			}
		}
		s.State.Down.Store(false)
		const gracePeriod = 3 * time.Second
		time.Sleep(gracePeriod + soon)
		if n := s.runs(); n != steps {
			t.Errorf("%d runs", n)
		}
		s.after(0, model.Succeeded, "")
	}, wired.Named("fleet")...)
}
