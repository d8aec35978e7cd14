package schedule

import (
	"context"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/shared/schedule"
	"github.com/goconsumer/consumer/internal/state"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/sim"
)

// These two zones stand for two releases of the rules of one zone. 09:00 is 16:00 and 17:00 in UTC.
const earlyRules, lateRules = "Etc/GMT+7", "Etc/GMT+8"

const day = 24 * time.Hour

var everyPolicy = []schedule.Missed{schedule.MissedLatest, schedule.MissedAll, schedule.MissedSkip}

func atNine(zone string, missed schedule.Missed) schedule.Schedule {
	return schedule.Schedule{Name: "s", Cron: "0 9 * * *", Timezone: zone, Missed: missed, Process: "a", Type: "t"}
}

func timetableIn(t *testing.T, zone string) *schedule.Timetable {
	table, err := atNine(zone, "").Timetable()
	testenv.Must(t, err)
	return table
}

// tickLog has the day and hour of each published tick.
type tickLog []string

func (l *tickLog) publish(_ context.Context, jobs []core.Outgoing) []error {
	for _, out := range jobs {
		*l = append(*l, strings.TrimSuffix(strings.TrimPrefix(out.Job.ID, "sched_s_200001"), "0000Z"))
	}
	return nil
}

func TestHostsWithDifferentZoneRulesPublishEachTickOnce(t *testing.T) {
	testenv.Full(t)
	type phase struct {
		rules []string
		lasts time.Duration
	}
	early, late, both := []string{earlyRules}, []string{lateRules}, []string{earlyRules, lateRules}
	const betweenTheTicks = day + 16*time.Hour + 30*time.Minute
	for name, c := range map[string]struct {
		phases []phase
		want   string
	}{
		"side by side":               {[]phase{{both, 2 * day}}, "01T16 02T16"},
		"the early host stops":       {[]phase{{both, day}, {late, day}}, "01T16 02T17"},
		"an update to a later time":  {[]phase{{early, betweenTheTicks}, {late, day + time.Hour}}, "01T16 02T16 03T17"},
		"an update to an early time": {[]phase{{late, betweenTheTicks}, {early, day}}, "01T17 02T16 03T16"},
	} {
		for _, missed := range everyPolicy {
			var ticks tickLog
			synctest.Test(t, func(t *testing.T) {
				store, entry := storeOn(state.NewMemory()), atNine(earlyRules, missed)
				for _, p := range c.phases {
					ctx, cancel := context.WithTimeout(t.Context(), p.lasts)
					var hosts sync.WaitGroup
					for _, zone := range p.rules {
						line := timeline{schedule: entry, table: timetableIn(t, zone)}
						r := &runner{timeline: line, name: bareName(entry), store: store, publish: ticks.publish, log: slog.New(slog.DiscardHandler)}
						hosts.Go(func() { r.run(ctx) })
					}
					hosts.Wait()
					cancel()
				}
			})
			if got := strings.Join(ticks, " "); got != c.want {
				t.Errorf("%s, missed %s: got %s, want %s", name, missed, got, c.want)
			}
		}
	}
}

// inZone gives a host its own rules for the schedules that it leases.
type inZone struct {
	catalogStore
	zone string
}

func (z inZone) lease(ctx context.Context, l lease, limit int) ([]record, time.Time, error) {
	leased, now, err := z.catalogStore.lease(ctx, l, limit)
	for i := range leased {
		leased[i].Timezone = z.zone
	}
	return leased, now, err
}

func TestRunTimeTicksArePublishedOnceWhicheverRulesLeaseThem(t *testing.T) {
	// Each day has the rules of the host that looks at 16:00, and of the one that looks at 17:00.
	days := [][2]string{
		{lateRules, earlyRules}, {earlyRules, lateRules}, {lateRules, lateRules}, {earlyRules, earlyRules}, {earlyRules, lateRules},
	}
	for _, missed := range everyPolicy {
		t.Run(string(missed), func(t *testing.T) {
			onSite(t, func(t *testing.T, s *site) {
				s.save(atNine(earlyRules, missed))
				service := s.open()
				shared, err := openCatalog(sim.Part[*Feature](service))
				testenv.Must(t, err)
				var ticks tickLog
				midnight := time.Now().Truncate(day)
				for i, hosts := range days {
					for hour, zone := range hosts {
						time.Sleep(time.Until(midnight.Add(time.Duration(24*i+16+hour) * time.Hour)))
						d := &dispatcher{
							catalog: shared, shard: shard{Process: "a", Queue: "a"}.String(), publish: ticks.publish, log: service.Logger(),
							shadowed:   func(string) bool { return false },
							checkPause: func(context.Context) (time.Time, error) { return time.Time{}, nil },
						}
						d.catalog.store = inZone{shared.store, zone}
						_, err := d.step(t.Context())
						testenv.Must(t, err)
					}
				}
				if want := []string{"01T16", "02T16", "03T17", "04T16", "05T16"}; !slices.Equal(ticks, want) {
					t.Errorf("got %s, want %s", ticks, want)
				}
			})
		})
	}
}
