package schedule

import (
	"strings"
	"testing"
	"time"

	"github.com/goconsumer/consumer/internal/feature/fleet"
	"github.com/goconsumer/consumer/internal/shared/schedule"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/sim"
)

func TestTicksDuringAPauseOfTheProcessCountAsMissed(t *testing.T) {
	for missed, c := range map[schedule.Missed]struct{ published, dropped string }{
		schedule.MissedLatest: {"000020", "3 ticks"},
		schedule.MissedSkip:   {"", "4 ticks"},
		schedule.MissedAll:    {"000005 000010 000015 000020", ""},
	} {
		t.Run(string(missed), func(t *testing.T) {
			onSite(t, func(t *testing.T, s *site) {
				cfg := s.addBoth(schedule.Schedule{Every: 5 * time.Second, Missed: missed})
				operator := s.open(cfg)
				s.start(2, cfg)
				_, err := sim.Part[*fleet.Feature](operator).Pause(t.Context(), "a")
				testenv.Must(t, err)
				s.expect(22*time.Second, "")
				_, err = sim.Part[*fleet.Feature](operator).Resume(t.Context(), "a")
				testenv.Must(t, err)
				ticks := map[string][]string{}
				for _, published := range s.after(2 * time.Second) {
					name, tick, _ := strings.Cut(published, "_")
					ticks[name] = append(ticks[name], tick[:6])
				}
				for _, name := range []string{"config", "runtime"} {
					if got := strings.Join(ticks[name], " "); got != c.published {
						t.Errorf("%s has published %q, want %q", name, got, c.published)
					}
				}
				if c.dropped == "" {
					expectNoDrops(t, operator)
				} else {
					expectDrops(t, operator, c.dropped, "00:00", causePaused)
				}
				s.expect(2*time.Second, "config_000025@000025 runtime_000025@000025")
			})
		})
	}
}

func TestAScheduleThatWaitsForAResumeIsNeitherOverdueNorStalled(t *testing.T) {
	onSite(t, func(t *testing.T, s *site) {
		cfg := s.addBoth(schedule.Schedule{Every: time.Minute})
		operator := s.open(cfg)
		s.start(1, cfg)
		_, err := sim.Part[*fleet.Feature](operator).Pause(t.Context(), "a")
		testenv.Must(t, err)
		s.expect(5*time.Minute, "")
		unhealthy, _, err := sim.Part[*Feature](operator).Unhealthy(t.Context())
		testenv.Must(t, err)
		status, err := sim.Part[*Feature](operator).Get(t.Context(), "config")
		testenv.Must(t, err)
		stalled := sim.Part[*Feature](operator).stalls(t.Context())
		if len(unhealthy)+len(stalled) > 0 || status.State != schedule.StatePaused {
			t.Errorf("unhealthy: %+v; stalled: %+v; state: %s", unhealthy, stalled, status.State)
		}
	})
}
