package history

import (
	"context"
	"strings"
	"time"
)

// Recent returns the counts of a process by job type and minute. They cover a period, and end with the current minute.
func (f *Feature) Recent(ctx context.Context, process string, period time.Duration) (map[string][]Figures, error) {
	minutes := resolutions[1]
	minutes.span = int64(period.Seconds())
	store, w, err := f.openWindow(ctx, minutes)
	if err != nil {
		return nil, err
	}
	figures := map[string][]Figures{}
	err = store.scan(ctx, process, w.step, w.first, w.last, "", func(index int64, field, value string) {
		jobType, isType := strings.CutPrefix(field, typePrefix)
		if !isType {
			return
		}
		if figures[jobType] == nil {
			figures[jobType] = make([]Figures, w.last-w.first+1)
		}
		var t tally
		t.addEncoded(value)
		// A store may have several values for one minute.
		part, sum := t.figures(float64(w.step)), &figures[jobType][index-w.first]
		sum.Completed += part.Completed
		sum.Discarded += part.Discarded
		sum.Dead += part.Dead
		sum.Failed += part.Failed
	})
	return figures, err
}

// UsualRunTime returns the time within which 99 % of a type's jobs have completed during the last week.
// known is false if none has completed.
func (f *Feature) UsualRunTime(ctx context.Context, process, jobType string) (usual time.Duration, known bool, _ error) {
	week := resolutions[len(resolutions)-1]
	store, w, err := f.openWindow(ctx, week)
	if err != nil {
		return 0, false, err
	}
	_, types, err := w.readProcess(ctx, store, process, Query{Type: jobType, ByType: true})
	t := types[jobType]
	if err != nil || t == nil || t[completed] == 0 {
		return 0, false, err
	}
	// The histogram also has the failed runs. They count as its slowest ones, so that timeouts do not
	// make a hang look usual.
	runs := t.observations(runBins)
	if runs <= t.failed() {
		return 0, true, nil
	}
	seconds := t.quantile(runBins, 0.99*(runs-t.failed())/runs)
	return time.Duration(*seconds * float64(time.Second)), true, nil
}

func (f *Feature) openWindow(ctx context.Context, r resolution) (store, window, error) {
	store, _, err := f.openStore()
	if err != nil {
		return nil, window{}, err
	}
	now, err := store.Now(ctx)
	return store, newWindow(r, now), err
}
