package manage

import (
	"bytes"
	"cmp"
	"context"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/deadops"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/tracking"
)

// rewriter is the driver of a keyed queue that can change a message in its place.
type rewriter interface {
	RewriteFirst(ctx context.Context, b core.Binding, key, jobID string, rewrite func([]byte) ([]byte, error)) (bool, error)
}

// Edit gives a job that blocks its key another payload, and runs it now, before the later jobs of that key.
func (j *Jobs) Edit(ctx context.Context, id string, payload []byte) error {
	err := deadops.CheckPayload(payload)
	if err != nil {
		return host.Errorf(tracking.ErrInvalid, "%w", err)
	}
	record, err := j.Resolve(ctx, id)
	if err != nil {
		return err
	}
	if !record.BlocksKey() {
		return host.Errorf(tracking.ErrWrongState, "job %q is %s: only a job that blocks its key can be edited in its place, and a dead one with dlq edit", id, record.State.Label())
	}
	record.Payload = bytes.TrimSpace(payload)
	err = j.deps.Features.Change(ctx, host.Change{Kind: host.Edit, Process: record.Process}, func(path *host.Path) error {
		return rewrite(ctx, j.deps.Connections, path, record.Job)
	})
	if err != nil {
		return err
	}
	return j.In(record.Process).Actions.Resume(ctx, id)
}

// rewrite looks under the key that the new payload gives, so an edit cannot take a job out of its order.
func rewrite(ctx context.Context, connections *host.Connections, path *host.Path, edited tracking.Job) error {
	process, driver, err := host.DriverAs[rewriter](connections, edited.Process, "editing a job in its place")
	if err != nil {
		return err
	}
	envelope, err := envelopeOf(edited)
	if err != nil {
		return err
	}
	binding := connections.Binding(process)
	key := binding.KeyOfJob(envelope)
	isRewritten, err := driver.RewriteFirst(ctx, binding, key, edited.ID, func(body []byte) ([]byte, error) {
		old, err := process.Parser().Parse(ctx, &core.Delivery{Body: body})
		if err != nil {
			return nil, err
		}
		job := &host.ChangedJob{Old: old, New: new(*old)}
		job.New.Payload = edited.Payload
		err = host.CheckSize(process, job.New)
		if err == nil {
			err = path.Begin(ctx, []*host.ChangedJob{job})
		}
		return job.New.Append(nil), cmp.Or(err, job.Err)
	})
	if err == nil && !isRewritten {
		return host.Errorf(tracking.ErrWrongState, "job %q cannot be edited: the new payload must keep the key, and the job must wait at the front of its key", edited.ID)
	}
	return err
}
