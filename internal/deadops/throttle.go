package deadops

import (
	"context"
	"time"
)

// throttle calls work for n entries, then waits as needed to stay within rate entries per second,
// or until ctx is done. A rate of 0 is unlimited.
func throttle(ctx context.Context, rate float64, n int, work func() error) error {
	if rate <= 0 {
		return work()
	}
	pause := time.NewTimer(time.Duration(float64(n) / rate * float64(time.Second)))
	defer pause.Stop()
	if err := work(); err != nil {
		return err
	}
	select {
	case <-pause.C:
	case <-ctx.Done(): // the caller checks ctx
	}
	return nil
}

// paced caps a batch size at a tenth of a second's worth of entries.
func paced(rate float64, batch int) int {
	if rate <= 0 {
		return batch
	}
	return min(max(int(rate/10), 1), batch)
}
