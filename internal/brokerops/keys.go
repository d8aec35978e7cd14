package brokerops

import (
	"context"

	"github.com/goconsumer/consumer/core"
)

// KeyResumer is implemented by the drivers of keyed queues; see core.Capabilities.Keyed.
type KeyResumer interface {
	// ResumeKey ends the rest of an ordering key if the job with this id has returned to its front. It
	// reports whether that is so. key is the result of core.Binding.KeyOfJob.
	ResumeKey(ctx context.Context, b core.Binding, key, jobID string) (isFirst bool, err error)
}
