package manage

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/ops"
	"github.com/goconsumer/consumer/tracking"
)

// BlockedKeys are those that the statistics of a process list.
type BlockedKeys struct {
	binding core.Binding
	keys    []core.BlockedKey
}

// ReadBlockedKeys asks the broker which keys of a process wait for a retry or an operator.
func ReadBlockedKeys(ctx context.Context, queues *host.Queues, process *config.Process) BlockedKeys {
	blocked := BlockedKeys{binding: queues.Binding(process)}
	if process.Ordering != core.OrderingKey {
		return blocked
	}
	ctx, cancel := context.WithTimeout(ctx, ops.CountTimeout)
	defer cancel()
	stats, _ := queues.Inspect(ctx, process.Name) // It only explains a wait.
	if stats.Keys != nil {
		blocked.keys = stats.Keys.Blocked
	}
	return blocked
}

// WhyWaiting returns "" unless the key of a job is blocked.
func (b BlockedKeys) WhyWaiting(job *core.Job) string {
	key := b.binding.KeyOfJob(job)
	i := slices.IndexFunc(b.keys, func(k core.BlockedKey) bool { return k.Key == key })
	switch {
	case i < 0:
		return ""
	case b.keys[i].JobID == job.ID:
		return fmt.Sprintf("blocks its key %q", key)
	}
	return fmt.Sprintf("its key %q is blocked by job %q", key, b.keys[i].JobID)
}

// Show is Get for a person. It asks the broker whether a job that looks ready waits behind a blocked key.
func (j *Jobs) Show(ctx context.Context, id string) (tracking.Job, error) {
	job, err := j.Get(ctx, id)
	process := j.deps.Config().Process(job.Process)
	if err != nil || process == nil || job.State != tracking.StateInactive || job.Reason != "" {
		return job, err
	}
	body, _ := json.Marshal(map[string]any{"jobId": job.ID, "jobType": job.Type, "payload": job.Payload, "meta": job.Meta})
	envelope, unreadable := core.Decode(body)
	if unreadable == nil {
		job.Reason = ReadBlockedKeys(ctx, j.deps.Queues, process).WhyWaiting(envelope)
	}
	return job, nil
}
