package idempotency

import (
	"bytes"
	"context"
	"strings"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/engineapi/eventkind"
)

// outageDelay is how often a job checks whether the store is back.
const outageDelay = 500 * time.Millisecond

// hasOwnKey reports whether a job has a key that its publisher or a mapping has chosen.
func hasOwnKey(job *core.Job) bool {
	if !bytes.Contains(job.Meta.JSON(), []byte("idempotencyKey")) { // avoids parsing
		return false
	}
	key := job.Meta.Text("idempotencyKey")
	return key != "" && !isEventID(job, key)
}

// isEventID recognises the key that every CloudEvent gets. It is the event's id, which is unique only with its source.
func isEventID(job *core.Job, key string) bool {
	return strings.HasSuffix(key, " "+job.ID) && job.Meta.Get("cloudevents") != nil
}

// warnOfIgnoredKey listens in a child process, which cannot reach a store in the memory of its host.
func (k *keys) warnOfIgnoredKey(ev *core.Event) {
	if ev.Kind == eventkind.Finished && ev.Job != nil && hasOwnKey(ev.Job) {
		k.warnings.Warn("option.ignored", "meta.idempotencyKey has no effect with isolation: os and a state store in memory: use Redis or PostgreSQL",
			"jobId", ev.Job.ID, "jobType", ev.Job.Type)
	}
}

// keepToOwnKeys makes a stage leave the jobs without a key of their own alone, also while it fails.
func keepToOwnKeys(stage *core.Stage) {
	admit := stage.Admit
	stage.Applies = hasOwnKey
	stage.Admit = func(ctx context.Context, tickets []*core.Ticket) error {
		if admit(ctx, tickets) != nil {
			for _, ticket := range tickets {
				ticket.Wait(core.Wait{Reason: "store unavailable", Key: "store", Retry: outageDelay})
			}
		}
		return nil
	}
}
