package host

import (
	"context"
	"fmt"
	"log/slog"
	"runtime/debug"
	"time"

	"github.com/goconsumer/consumer/internal/base/backoff"
	"github.com/goconsumer/consumer/internal/base/wait"
	"github.com/goconsumer/consumer/internal/base/warn"
	"github.com/goconsumer/consumer/internal/shared/setuperr"
)

// Bounds of the backoff between restarts of a feature's background work.
const (
	minRestartDelay = 200 * time.Millisecond
	maxRestartDelay = 5 * time.Second
)

// supervise calls a.Run until it succeeds or ctx ends. It returns only setup errors.
func supervise(ctx context.Context, a Attachment, logger *slog.Logger) error {
	var outage warn.Outage
	for failures := 1; ; failures++ {
		started := time.Now()
		err := runRecovered(ctx, a.Run)
		switch {
		case err == nil || ctx.Err() != nil:
			return nil
		case setuperr.Is(err):
			return err
		case time.Since(started) > 2*maxRestartDelay:
			failures = 1
		}
		delay := backoff.Policy{First: minRestartDelay, Limit: maxRestartDelay}.Step(failures)
		outage.Failed(logger).Error("feature.failed", "feature", a.Name, "error", Masked(err), "delay_ms", delay.Milliseconds())
		if !wait.Sleep(ctx, delay) {
			return nil
		}
	}
}

func runRecovered(ctx context.Context, run func(context.Context) error) (err error) {
	defer func() {
		if v := recover(); v != nil {
			err = fmt.Errorf("panic: %v\n%s", v, debug.Stack())
		}
	}()
	return run(ctx)
}
