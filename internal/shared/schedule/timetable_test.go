package schedule

import (
	"math/rand/v2"
	"strings"
	"testing"
	"time"
)

func timetable(t *testing.T, s Schedule) *Timetable {
	t.Helper()
	table, err := s.Timetable()
	if err != nil {
		t.Fatal(err)
	}
	return table
}

func TestNext(t *testing.T) {
	berlin := func(cron string) Schedule { return Schedule{Cron: cron, Timezone: "Europe/Berlin"} }
	for name, c := range map[string]struct {
		schedule Schedule
		times    string // a start and the ticks that follow
	}{
		"interval":        {Schedule{Every: 10 * time.Minute}, "2027-01-01T00:07Z 2027-01-01T00:10Z 2027-01-01T00:20Z"},
		"zone":            {Schedule{Cron: "0 3 * * *", Timezone: "Asia/Shanghai"}, "2027-01-01T00:00Z 2027-01-02T03:00+08:00"},
		"rules of 2026":   {Schedule{Cron: "0 9 * * *", Timezone: "America/Vancouver"}, "2027-01-01T00:00Z 2027-01-01T09:00-07:00"},
		"Sunday as 7":     {Schedule{Cron: "0 0 * * 7"}, "2027-01-01T00:00Z 2027-01-03T00:00Z"},
		"day or weekday":  {Schedule{Cron: "0 0 13 * FRI"}, "2027-01-02T00:00Z 2027-01-08T00:00Z 2027-01-13T00:00Z"},
		"last of month":   {Schedule{Cron: "0 0 L * *"}, "2027-02-01T00:00Z 2027-02-28T00:00Z 2027-03-31T00:00Z"},
		"leap day":        {berlin("0 0 29 2 *"), "2040-03-01T00:00Z 2044-02-29T00:00+01:00"},
		"leap year end":   {berlin("@daily"), "2040-12-30T12:00Z 2040-12-31T00:00+01:00 2041-01-01T00:00+01:00 2041-01-02T00:00+01:00"},
		"skipped time":    {berlin("15,30 2 * * *"), "2027-03-27T12:00Z 2027-03-28T03:00+02:00 2027-03-29T02:15+02:00"},
		"repeated time":   {berlin("30 2 * * *"), "2027-10-30T12:00Z 2027-10-31T02:30+02:00 2027-11-01T02:30+01:00"},
		"in the repeat":   {berlin("30 2 * * *"), "2027-10-31T02:10+01:00 2027-11-01T02:30+01:00"},
		"hourly, forward": {berlin("30 * * * *"), "2027-03-28T01:30+01:00 2027-03-28T03:30+02:00"},
		"hourly, back":    {berlin("30 * * * *"), "2027-10-31T02:00+02:00 2027-10-31T02:30+02:00 2027-10-31T02:30+01:00"},
	} {
		const layout = "2006-01-02T15:04Z07:00"
		times := strings.Fields(c.times)
		at, _ := time.Parse(layout, times[0])
		for _, want := range times[1:] {
			at = timetable(t, c.schedule).Next(at)
			if at.Format(layout) != want {
				t.Errorf("%s: got %s, want %s", name, at, want)
			}
		}
	}
}

func TestDailyScheduleTicksOnceADayFromAnyStart(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	for _, zone := range []string{"America/New_York", "America/Santiago", "Australia/Lord_Howe", "Africa/Casablanca"} {
		for _, cron := range []string{"0 0 * * *", "45 1 * * *", "15 2 * * *", "30 23 * * *"} {
			table := timetable(t, Schedule{Cron: cron, Timezone: zone})
			tick := table.Next(time.Date(2027, 1, 1, 0, 0, 0, 0, time.UTC))
			for range 800 {
				next := table.Next(tick)
				gap := next.Sub(tick)
				if gap < 23*time.Hour || gap > 25*time.Hour {
					t.Fatalf("%s: %s follows %s", cron, next, tick)
				}
				if between := tick.Add(time.Duration(random.Int64N(int64(gap)))); !table.Next(between).Equal(next) {
					t.Fatalf("%s: from %s got %s, want %s", cron, between, table.Next(between), next)
				}
				tick = next
			}
		}
	}
}

func TestValidateNamesTheCause(t *testing.T) {
	for want, s := range map[string]Schedule{
		"either cron or every": {Cron: "@daily", Every: time.Second},
		"whole number":         {Every: 1500 * time.Millisecond},
		"no effect":            {Every: time.Hour, Timezone: "UTC"},
		`timezone "Local"`:     {Cron: "@daily", Timezone: "Local"},
		"matches no date":      {Cron: "0 0 30 2 *"},
		"with every":           {Cron: "@every 1h"},
		"with timezone":        {Cron: "TZ=UTC"},
		"object or list":       {Cron: "@daily", Payload: 7},
		"latest, all or skip":  {Cron: "@daily", Missed: "some"},
	} {
		s.Name, s.Process, s.Type = "n", "p", "t"
		if err := s.Validate(); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

func FuzzNextMovesForward(f *testing.F) {
	for _, seed := range []string{"* * * * * *", "0 2 * 3 SUN#L", "0 0 * 2 MON#5", "@hourly", ", * * * *", ", * * * * *", "* , * * *", "*/60 1-2/9 * * *", "0 8 ? * 6L *", " "} {
		f.Add(seed, uint32(1800000000))
	}
	f.Fuzz(func(t *testing.T, cron string, seconds uint32) {
		table, err := Schedule{Cron: cron, Timezone: "Europe/Berlin"}.Timetable()
		if after := time.Unix(int64(seconds), 0); err == nil && !table.Next(after).After(after) {
			t.Errorf("Next(%s) = %s", after, table.Next(after))
		}
	})
}
