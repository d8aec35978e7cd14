package schedule

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/shared/schedule"
)

const defaultPageSize = 100 // beyond the schedules of the config

// Get describes one schedule. The config's comes first if there are two of that name.
func (f *Feature) Get(ctx context.Context, name string) (schedule.Status, error) {
	return orOthers(ctx, f, name, func(f *Feature) (schedule.Status, error) { return get(ctx, f, name) })
}

func get(ctx context.Context, f *Feature, name string) (status schedule.Status, err error) {
	if entry, ok := configured(f, name); ok {
		var line timeline
		status, line, err = describe(entry)
		if err == nil {
			err = addProgress(ctx, f, line, &status)
		}
	} else {
		err = withStored(ctx, f, name, func(_ catalog, r *record, now time.Time) error {
			status = r.status(f, now)
			return nil
		})
	}
	if err != nil {
		return status, err
	}
	return withFailures(ctx, f, status)
}

// List returns a page of schedules. If the state store fails, it returns the error together with
// the schedules of the config, whose state is then unknown.
func (f *Feature) List(ctx context.Context, q schedule.Query) (schedule.Page, error) {
	view, _ := f.withOthers(ctx, func(schedule.Schedule) bool { return true }) // The next read reports an outage.
	page, err := listWhere(ctx, view, q)
	if err != nil {
		return page, err
	}
	return page, addFailures(ctx, view, page.Schedules)
}

// list is List without addFailures and q.Where.
func list(ctx context.Context, f *Feature, q schedule.Query) (schedule.Page, error) {
	page, entries := schedule.Page{Schedules: []schedule.Status{}}, slices.Concat(f.Config().Schedules, f.others)
	index, number, err := checkQuery(q)
	if err != nil {
		return page, err
	}
	q.Limit = cmp.Or(q.Limit, len(entries)+defaultPageSize)
	q.Text = strings.ToLower(q.Text)
	for ; index < len(entries) && number < 0 && q.Source != schedule.SourceRuntime; index++ {
		entry := entries[index]
		status, line, invalid := describe(entry)
		if invalid != nil {
			return page, invalid
		}
		if err == nil {
			err = addProgress(ctx, f, line, &status)
		}
		if !matches(q, entry.Name, summary{Process: entry.Process, Type: entry.Type, Paused: status.Paused}) {
			continue
		}
		if len(page.Schedules) == q.Limit {
			page.Next = "c" + strconv.Itoa(index)
			return page, err
		}
		page.Schedules = append(page.Schedules, status)
	}
	if err == nil && q.Source != schedule.SourceConfig {
		err = addStored(ctx, f, q, max(number, 0), &page)
	}
	return page, err
}

// checkQuery decodes the cursor: "c" and the index of the next schedule of the config, or "r" and
// the number of the previous run-time schedule. Before those, number is negative.
func checkQuery(q schedule.Query) (index int, number int64, err error) {
	switch {
	case q.Limit < 0 || q.Limit > schedule.MaxPageSize:
		return 0, 0, host.Errorf(host.ErrInvalid, "the limit %d is not between 0 and %d", q.Limit, schedule.MaxPageSize)
	case !slices.Contains([]schedule.Source{"", schedule.SourceConfig, schedule.SourceRuntime}, q.Source):
		return 0, 0, host.Errorf(host.ErrInvalid, "the source must be config or runtime, not %q", q.Source)
	case q.Cursor == "":
		return 0, -1, nil
	}
	n, err := strconv.ParseUint(q.Cursor[1:], 10, 53)
	switch {
	case err == nil && q.Cursor[0] == 'c':
		return int(min(n, 1<<30)), -1, nil
	case err == nil && q.Cursor[0] == 'r':
		return 0, int64(n), nil
	}
	return 0, 0, host.Errorf(host.ErrInvalid, "the cursor %q is not from a listing of schedules", q.Cursor)
}

// matches expects q.Text in lower case.
func matches(q schedule.Query, name string, s summary) bool {
	return cmp.Or(q.Process, s.Process) == s.Process && cmp.Or(q.Type, s.Type) == s.Type &&
		(q.Paused == nil || *q.Paused == s.Paused) && strings.Contains(strings.ToLower(name), q.Text)
}

// addStored fills a page with the run-time schedules whose numbers are above after.
func addStored(ctx context.Context, f *Feature, q schedule.Query, after int64, page *schedule.Page) error {
	c, err := openCatalog(f)
	if noCatalog(err) {
		return nil
	} else if err != nil {
		return err
	}
	var names []string
	next := ""
	for more := true; more && next == ""; {
		found, err := c.store.scan(ctx, after, chunkSize)
		if err != nil {
			return err
		}
		more = len(found) == chunkSize
		for _, l := range found {
			if matches(q, l.name, l.summary) && l.isServed(ctx, f) {
				if len(page.Schedules)+len(names) == q.Limit {
					next = "r" + strconv.FormatInt(after, 10)
					break
				}
				names = append(names, l.name)
			}
			after = l.number
		}
	}
	page.Schedules, err = c.appendStatuses(ctx, f, page.Schedules, names)
	if err == nil {
		page.Next = next
	}
	return err
}

// appendStatuses appends the named run-time schedules that exist.
func (c catalog) appendStatuses(ctx context.Context, f *Feature, statuses []schedule.Status, names []string) ([]schedule.Status, error) {
	for chunk := range slices.Chunk(names, chunkSize) {
		records, now, err := c.store.load(ctx, chunk...)
		if err != nil {
			return statuses, err
		}
		for i := range records {
			if records[i].isServed(ctx, f) {
				statuses = append(statuses, records[i].status(f, now))
			}
		}
	}
	return statuses, nil
}

// definition returns the fields of a status that do not depend on the time.
func (r *record) definition(source schedule.Source) schedule.Status {
	status := schedule.Status{
		Name: r.name, Cron: r.Cron, Timezone: cmp.Or(r.Timezone, "UTC"), Missed: cmp.Or(r.Missed, schedule.MissedLatest),
		Process: r.Process, Type: r.Type, Payload: r.Payload, Meta: r.Meta, Source: source, Paused: r.Paused, Error: r.failure,
	}
	if r.Every > 0 {
		status.Every = r.Every.String()
	}
	return status
}

func (r *record) status(f *Feature, now time.Time) schedule.Status {
	status := r.definition(schedule.SourceRuntime)
	isNamesake := func(entry schedule.Schedule) bool { return entry.Name == r.name }
	isInItsQueue := func(entry schedule.Schedule) bool { return isNamesake(entry) && entry.Process == r.Process }
	status.Shadowed = slices.ContainsFunc(f.Config().Schedules, isNamesake) || slices.ContainsFunc(f.others, isInItsQueue)
	table, err := r.timetable()
	if err != nil {
		status.Error = err.Error()
		status.State = stateAt(status, now)
		return status
	}
	status.NextRun = table.Next(now)
	if !r.Paused {
		status.NextRun = r.timeline(table).next(time.UnixMilli(r.position))
	}
	if r.lastRun > 0 {
		setLastRun(&status, r.lastRun)
	}
	status.State = stateAt(status, now)
	return status
}

// describe returns what the config tells about a schedule.
func describe(entry schedule.Schedule) (schedule.Status, timeline, error) {
	table, tableErr := entry.Timetable()
	r, err := newRecord(entry)
	err = errors.Join(tableErr, err)
	if err != nil {
		return schedule.Status{}, timeline{}, fmt.Errorf("schedule %s: %w", entry.Name, err)
	}
	status := r.definition(schedule.SourceConfig)
	status.NextRun = table.Next(time.Now())
	status.State = schedule.StateUnknown
	return status, timeline{schedule: entry, table: table}, nil
}

func setLastRun(status *schedule.Status, millis int64) {
	tick := time.UnixMilli(millis).In(status.NextRun.Location())
	status.LastRun = &tick
	status.LastJobID = schedule.Schedule{Name: status.Name}.JobID(tick)
}
