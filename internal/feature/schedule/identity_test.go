package schedule

import (
	"errors"
	"testing"
	"time"

	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/shared/schedule"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/sim"
)

// serviceOf has only the given process, and a schedule for it.
func serviceOf(process string, entries ...schedule.Schedule) func(*config.Config) {
	return func(cfg *config.Config) {
		cfg.Processes = []*config.Process{cfg.Process(process)}
		for _, entry := range entries {
			entry.Process = process
			cfg.Schedules = append(cfg.Schedules, entry)
		}
	}
}

var cleanup = schedule.Schedule{Name: "cleanup", Every: time.Minute, Type: "t", Missed: schedule.MissedAll}

func TestSchedulesOfOneNameInTwoServicesHaveTheirOwnTicksAndPauses(t *testing.T) {
	onSite(t, func(t *testing.T, s *site) {
		s.start(2, serviceOf("a", cleanup))
		s.start(2, serviceOf("b", cleanup))
		s.expect(90*time.Second, "cleanup_000100@000100 cleanup_000100@000100")
		_, err := sim.Part[*Feature](s.open(serviceOf("a", cleanup))).SetPaused(t.Context(), "cleanup", true)
		testenv.Must(t, err)
		s.expect(time.Minute, "cleanup_000200@000200")
		status, err := sim.Part[*Feature](s.open(serviceOf("b", cleanup))).Get(t.Context(), "cleanup")
		if err != nil || status.Paused {
			t.Errorf("the other service has %+v, %v", status, err)
		}
	})
}

func TestAScheduleContinuesInANewQueue(t *testing.T) {
	onSite(t, func(t *testing.T, s *site) {
		s.runFor(90*time.Second, serviceOf("a", cleanup))
		s.expect(time.Minute, "cleanup_000100@000100")
		s.runFor(time.Second, serviceOf("b", cleanup))
		s.expect(0, "cleanup_000200@000230")
	})
}

func TestARunTimeScheduleOfAnotherServiceIsNotReplaced(t *testing.T) {
	onSite(t, func(t *testing.T, s *site) {
		save := func(process string, edits ...func(*config.Config)) error {
			entry := cleanup
			entry.Process = process
			_, err := sim.Part[*Feature](s.open(edits...)).Save(t.Context(), entry)
			return err
		}
		testenv.Must(t, save("a", serviceOf("a")))
		err := save("b", serviceOf("b"))
		if !errors.Is(err, schedule.ErrExists) {
			t.Errorf("got %v", err)
		}
		testenv.Must(t, save("b")) // This program has both processes.
	})
}
