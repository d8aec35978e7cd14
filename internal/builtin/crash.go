package builtin

import (
	"context"
	"fmt"
	"os"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/shared/jobresult"
)

// A service manager may signal the host and its children together, and a child can exit
// before the host has reacted. These limits bound the wait for the host's shutdown to begin.
const (
	stopSignalWait = 2 * time.Second        // the exit status shows SIGTERM, SIGINT or SIGQUIT
	otherExitWait  = 250 * time.Millisecond // the child may have trapped the signal
)

// crashResult is the result of a job whose process exited without choosing one, after
// running it for elapsed. The job is requeued during a shutdown, and otherwise retried.
func crashResult(ctx context.Context, state *os.ProcessState, elapsed time.Duration, cause error) error {
	stopping := core.Stopping(ctx)
	if stopping == nil {
		return jobresult.Retry(cause)
	}
	wait := min(otherExitWait, elapsed) // keeps commands that fail at once fast
	if endedByStopSignal(state) {
		wait = stopSignalWait
	}
	select {
	case <-stopping:
		return fmt.Errorf("%w: %w", core.ErrStopping, cause)
	case <-ctx.Done():
	case <-time.After(wait):
	}
	return jobresult.Retry(cause)
}
