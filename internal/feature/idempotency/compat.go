package idempotency

import (
	"cmp"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/state"
)

// formerKeyOf returns the key that releases before 1.0 took for a job. It holds for every type. If the job's stand-in
// has it, the job takes that lease over and lets it expire.
func (k *keys) formerKeyOf(job *core.Job) string {
	return state.Key("idempotency", k.process, cmp.Or(job.Meta.Text("idempotencyKey"), job.ID))
}
