package schedule

import (
	"context"
	"encoding/json"
	"strings"
	"time"

	"github.com/goconsumer/consumer/internal/base/errtext"
	"github.com/goconsumer/consumer/internal/base/mask"
	"github.com/goconsumer/consumer/internal/shared/access"
	"github.com/goconsumer/consumer/internal/shared/schedule"
)

const (
	// maxCountedTicks bounds the work of counting the ticks of a cron expression, which takes one step each.
	maxCountedTicks = 1000

	// causeNoHost is the cause of dropped ticks unless a host has seen an error.
	causeNoHost = "no host was running, or none got to the schedule within a minute"
)

// droppedTicks has a Drop in JSON in place of each cause.
var droppedTicks = failureList{kind: "dropped", key: "{schedule-failures}:v1:dropped", retention: 24 * time.Hour, limit: maxSchedules}

// Drop describes the recently dropped ticks of one schedule.
type Drop struct {
	Schedule string          `json:"-"`
	Process  string          `json:"process"`
	Source   schedule.Source `json:"source"`
	schedule.Dropped
	// NotedAt is when a host last added to it, on the store's clock. It expires a day later.
	NotedAt time.Time `json:"-"`
}

// RecentDrops returns the schedules that have dropped ticks within the last day, the latest first. It
// leaves out the schedules of other configs, and makes one call to the store if there are none.
// truncated means that there may be more.
func (f *Feature) RecentDrops(ctx context.Context) (drops []Drop, truncated bool, err error) {
	c, err := openCatalog(f)
	if noCatalog(err) {
		return nil, false, nil
	}
	if err != nil {
		return nil, false, err
	}
	names, err := c.failures.latestFailures(ctx, droppedTicks, chunkSize)
	if len(names) == 0 {
		return nil, false, err
	}
	f, _ = f.withOthers(ctx, f.isDeclared) // The next read reports an outage.
	byName, err := readDrops(ctx, c.failures, names)
	for _, name := range names {
		drop, found := byName[name]
		own := namesInLists(f, drop.Schedule)
		_, hasNewer := byName[own[len(own)-1]]
		isCurrent := name == own[len(own)-1] || (name == own[0] && !hasNewer)
		_, inConfig := configured(f, drop.Schedule)
		if found && isCurrent && inConfig == (drop.Source == schedule.SourceConfig) && access.Serves(ctx, drop.Process) {
			drops = append(drops, drop)
		}
	}
	return drops, len(names) == chunkSize, err
}

// addDrops sets Status.Dropped.
func addDrops(ctx context.Context, f *Feature, store failureStore, statuses []schedule.Status) error {
	var names []string
	for _, status := range statuses {
		names = append(names, namesInLists(f, status.Name)...)
	}
	drops, err := readDrops(ctx, store, names)
	for i, status := range statuses {
		for _, name := range namesInLists(f, status.Name) {
			drop := drops[name]
			if drop.Source == status.Source {
				statuses[i].Dropped = &drop.Dropped
			}
		}
	}
	return err
}

func readDrops(ctx context.Context, store failureStore, names []string) (map[string]Drop, error) {
	notes, err := store.readFailures(ctx, droppedTicks, names)
	drops := map[string]Drop{}
	for _, note := range notes {
		name, _, _ := strings.Cut(note.name, " ") // see storedName
		drop := Drop{Schedule: name, NotedAt: note.at}
		unreadable := json.Unmarshal([]byte(note.cause), &drop)
		if unreadable == nil {
			drops[note.name] = drop
		}
	}
	return drops, err
}

// gap is a time (from, to] whose ticks are not published.
type gap struct {
	timeline
	name     string // It is the name in the list.
	source   schedule.Source
	from, to time.Time
	cause    string
}

// noteGaps adds the ticks of gaps to the stored drops. The caller holds the leases of their schedules,
// so nobody else writes these entries. A repeat adds nothing.
func noteGaps(ctx context.Context, store failureStore, gaps []gap) error {
	if len(gaps) == 0 {
		return nil
	}
	var names []string
	for _, g := range gaps {
		names = append(names, g.name)
	}
	stored, err := readDrops(ctx, store, names)
	if err != nil {
		return err
	}
	var notes []failure
	for _, g := range gaps {
		drop, grown := g.addTo(stored[g.name])
		if !grown {
			continue
		}
		text, err := json.Marshal(drop)
		if err != nil {
			return err
		}
		notes = append(notes, failure{name: g.name, cause: string(text)})
	}
	if len(notes) == 0 {
		return nil
	}
	return store.noteFailures(ctx, droppedTicks, notes)
}

// addTo adds the ticks that follow the last one of drop, and reports whether there are any.
func (g gap) addTo(drop Drop) (_ Drop, grown bool) {
	if drop.Source != g.source {
		drop = Drop{Source: g.source}
	}
	from := g.from
	if drop.Last.After(from) {
		from = drop.Last
	}
	if !g.hasTick(from, g.to) {
		return drop, false
	}
	if drop.Ticks == 0 {
		drop.First = g.next(from)
	}
	drop.Last = g.next(g.beforeLastTick(from, g.to))
	ticks, exact := g.countTicks(from, drop.Last)
	drop.Ticks += ticks
	drop.AtLeast = drop.AtLeast || !exact
	drop.Process = g.schedule.Process
	drop.Cause = errtext.Cut(mask.URL(g.cause), maxFailureBytes)
	return drop, true
}

// countTicks counts the ticks in (from, last], where last is a tick.
func (t timeline) countTicks(from, last time.Time) (n int64, exact bool) {
	tick := t.next(from)
	if t.schedule.Every > 0 {
		return int64(last.Sub(tick)/t.schedule.Every) + 1, true
	}
	for ; !tick.After(last); tick = t.next(tick) {
		if n == maxCountedTicks {
			return n, false
		}
		n++
	}
	return n, true
}
