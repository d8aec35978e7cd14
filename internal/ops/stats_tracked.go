package ops

import (
	"context"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/host"
)

// reconcile removes from a broker's counts the messages that tracking knows will not run. It
// returns how many of the delayed jobs wait for a retry, or nil if that is unknown.
func reconcile(context.Context, *host.Service, string, *core.QueueStats) (retrying *int64) {
	return nil
}
