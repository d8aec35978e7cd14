package history

import (
	"context"
	"time"

	"github.com/goconsumer/consumer/internal/host"
)

// Recent returns the figures of a process by job type. They cover the current minute and the period before it.
func Recent(ctx context.Context, s *host.Service, process string, period time.Duration) (map[string]Figures, error) {
	minutes := resolutions[1]
	minutes.span = int64(period.Seconds())
	w, types, err := readTypes(ctx, s, process, minutes, Query{ByType: true})
	if err != nil {
		return nil, err
	}
	figures := map[string]Figures{}
	for jobType, t := range types {
		figures[jobType] = t.figures(w.seconds())
	}
	return figures, nil
}

// UsualRunTime returns the time within which 99 % of a type's jobs have completed during the last week.
// known is false if none has completed.
func UsualRunTime(ctx context.Context, s *host.Service, process, jobType string) (usual time.Duration, known bool, _ error) {
	week := resolutions[len(resolutions)-1]
	_, types, err := readTypes(ctx, s, process, week, Query{Type: jobType, ByType: true})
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

func readTypes(ctx context.Context, s *host.Service, process string, r resolution, q Query) (window, map[string]*tally, error) {
	store, _, err := openStore(s)
	if err != nil {
		return window{}, nil, err
	}
	now, err := store.Now(ctx)
	if err != nil {
		return window{}, nil, err
	}
	w := newWindow(r, now)
	_, types, err := w.readProcess(ctx, store, process, q)
	return w, types, err
}
