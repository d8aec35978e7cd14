package history

import (
	"context"
	"errors"
	"time"

	"github.com/goconsumer/consumer/internal/host"
)

// liveBuckets is the number of the shortest buckets behind a current rate.
const liveBuckets = 2

// settleTime is how long a bucket's last writes may take to arrive.
const settleTime = 250 * time.Millisecond

// Live returns the figures of all hosts for the last few seconds, by process. It omits processes
// that no host reports. The error wraps errors.ErrUnsupported if hosts share no store.
func (f *Feature) Live(ctx context.Context, processes []string) (map[string]Figures, error) {
	store, shared, err := f.openStore()
	if err != nil {
		return nil, err
	} else if !shared {
		return nil, host.Errorf(errors.ErrUnsupported, "hosts share no state store")
	} else if err := store.Responsive(); err != nil {
		return nil, err
	}
	return readLive(ctx, store, processes)
}

func readLive(ctx context.Context, store store, processes []string) (map[string]Figures, error) {
	now, err := store.Now(ctx)
	if err != nil {
		return nil, err
	}
	step := resolutions[0].step
	current := now.Add(-settleTime).Unix() / step
	totals, err := store.totals(ctx, processes, step, current-liveBuckets, current-1)
	live := map[string]Figures{}
	for i, total := range totals {
		if total != nil {
			live[processes[i]] = total.figures(float64(liveBuckets * step))
		}
	}
	return live, err
}
