package history

import (
	"cmp"
	"context"
	"maps"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/goconsumer/consumer/internal/host"
)

// maxTypeRows bounds the named types of one process in a Timeline, since each bucket may have others.
const maxTypeRows = 100

// Read answers a query. The error wraps host.ErrInvalid or host.ErrUnknownProcess for a wrong
// query, and errors.ErrUnsupported if this program has no access to a history.
func (f *Feature) Read(ctx context.Context, q Query) (Timeline, error) {
	name := cmp.Or(q.Range, "1h")
	i := slices.IndexFunc(resolutions, func(r resolution) bool { return r.name == name })
	if i < 0 {
		return Timeline{}, host.Errorf(host.ErrInvalid, "range %q is not 5m, 1h, 1d or 1w", q.Range)
	}
	processes, err := f.selectProcesses(q.Process)
	if err != nil {
		return Timeline{}, err
	}
	store, shared, err := f.openStore()
	if err != nil {
		return Timeline{}, err
	}
	timeline, err := read(ctx, store, resolutions[i], processes, q)
	timeline.Scope = ScopeHost
	if shared {
		timeline.Scope = ScopeFleet
	}
	return timeline, err
}

func (f *Feature) selectProcesses(name string) (names []string, err error) {
	if name != "" {
		_, err = f.Process(name)
		return []string{name}, err
	}
	for _, p := range f.Config().Processes {
		names = append(names, p.Name)
	}
	if names == nil && f.Config().Path == "" {
		err = host.Errorf(host.ErrInvalid, "the query needs a process, because a client without a config file knows no queues")
	}
	return names, err
}

func read(ctx context.Context, store store, r resolution, processes []string, q Query) (Timeline, error) {
	now, err := store.Now(ctx)
	if err != nil {
		return Timeline{}, err
	}
	w := newWindow(r, now)
	timeline := Timeline{Range: r.name, StepSeconds: r.step, From: w.start(0), To: w.end.UTC(), Processes: []ProcessFigures{}}
	all := w.newSeries()
	for _, process := range processes {
		own, types, err := w.readProcess(ctx, store, process, q)
		if err != nil {
			return Timeline{}, err
		}
		row := ProcessFigures{Process: process, Figures: w.total(own)}
		if q.ProcessPoints {
			row.Points = w.points(own)
		}
		timeline.Processes = append(timeline.Processes, row)
		timeline.Types = append(timeline.Types, w.typeRows(process, types)...)
		for i := range all {
			all[i].tally.add(&own[i].tally)
			all[i].backlog += own[i].backlog
		}
	}
	slices.SortStableFunc(timeline.Types, func(a, b TypeFigures) int {
		return cmp.Compare(b.Completed+b.Discarded+b.Failed, a.Completed+a.Discarded+a.Failed)
	})
	timeline.Total = w.total(all)
	timeline.Points = w.points(all)
	return timeline, nil
}

// window is the buckets that a query covers.
type window struct {
	step, first, last int64
	end               time.Time
}

// bucket is one step of a series.
type bucket struct {
	tally   tally
	backlog string
}

func newWindow(r resolution, now time.Time) window {
	if r == resolutions[0] { // a part of so short a step would show the flushes instead of the rate
		current := now.Add(-settleTime).Unix() / r.step
		return window{r.step, current - r.span/r.step, current - 1, time.Unix(current*r.step, 0)}
	}
	return window{r.step, (now.Unix() - r.span) / r.step, now.Unix() / r.step, now}
}

func (w window) start(i int) time.Time { return time.Unix((w.first+int64(i))*w.step, 0).UTC() }
func (w window) seconds() float64      { return w.end.Sub(w.start(0)).Seconds() }
func (w window) newSeries() []bucket   { return make([]bucket, w.last-w.first+1) }

// readProcess returns a process's series and, for Query.ByType, its totals by type.
func (w window) readProcess(ctx context.Context, store store, process string, q Query) ([]bucket, map[string]*tally, error) {
	wanted, fetched := totalField, totalField
	if q.Type != "" {
		wanted, fetched = typePrefix+q.Type, typePrefix+q.Type
	} else if q.ByType {
		fetched = ""
	}
	series, types := w.newSeries(), map[string]*tally{}
	err := store.scan(ctx, process, w.step, w.first, w.last, fetched, func(index int64, field, value string) {
		if field == wanted {
			series[index-w.first].tally.addEncoded(value)
		} else if field == backlogField && q.Type == "" {
			series[index-w.first].backlog = value
		}
		if jobType, ok := strings.CutPrefix(field, typePrefix); ok && q.ByType {
			if types[jobType] == nil {
				types[jobType] = new(tally)
			}
			types[jobType].addEncoded(value)
		}
	})
	// A sample also stands for the short steps until the next one.
	for i, sampled := 1, 0; i < len(series); i++ {
		if series[i].backlog != "" {
			sampled = i
		} else if w.start(i).Sub(w.start(sampled)) < sampleLifetime {
			series[i].backlog = series[sampled].backlog
		}
	}
	return series, types, err
}

func (w window) total(series []bucket) Figures {
	var sum tally
	for i := range series {
		sum.add(&series[i].tally)
	}
	return sum.figures(w.seconds())
}

func (w window) points(series []bucket) []TimelinePoint {
	points := make([]TimelinePoint, len(series))
	for i := range series {
		p := &points[i]
		p.At = w.start(i)
		p.Partial = w.start(i + 1).After(w.end)
		elapsed := math.Ceil(w.end.Sub(p.At).Seconds()) // hosts flush whole seconds
		p.Figures = series[i].tally.figures(min(max(elapsed, 1), float64(w.step)))
		p.addEncoded(series[i].backlog)
	}
	return points
}

// typeRows lists the busiest types, and adds up the rest as OtherType.
func (w window) typeRows(process string, types map[string]*tally) (rows []TypeFigures) {
	var other tally
	for _, name := range slices.SortedFunc(maps.Keys(types), func(a, b string) int {
		return cmp.Or(cmp.Compare(types[b].attempts(), types[a].attempts()), cmp.Compare(a, b))
	}) {
		if name == OtherType || len(rows) == maxTypeRows {
			other.add(types[name])
		} else {
			rows = append(rows, TypeFigures{process, name, types[name].figures(w.seconds())})
		}
	}
	if other != (tally{}) {
		rows = append(rows, TypeFigures{process, OtherType, other.figures(w.seconds())})
	}
	return rows
}
