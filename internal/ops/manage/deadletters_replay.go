package manage

import (
	"cmp"
	"context"
	"errors"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/deadletter"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/deadops"
	"github.com/goconsumer/consumer/internal/host"
)

// errNotReplayed marks a dead letter that is prepared, until the broker has confirmed its job.
var errNotReplayed = errors.New("the job is not confirmed")

// replayTarget is the process that receives one replay.
type replayTarget struct {
	source  *DeadLetters
	process *config.Process
	port    deadops.Target
	// unconfirmed has the jobs of the current batch by id.
	unconfirmed map[string][]*host.ChangedJob
}

func (d *DeadLetters) openTarget(ctx context.Context, to string) (*replayTarget, error) {
	process, err := d.deps.Process(cmp.Or(to, d.Process.Name))
	if err != nil {
		return nil, err
	}
	port, err := d.deps.Publishers.Port(ctx, process.Name)
	return &replayTarget{source: d, process: process, port: port, unconfirmed: map[string][]*host.ChangedJob{}}, err
}

// replay is an edit unless payload is nil.
func (t *replayTarget) replay(ctx context.Context, filter deadletter.Filter, payload []byte, opts deadops.ReplayOptions) (report deadletter.Report, err error) {
	opts.Format = cmp.Or(opts.Format, t.process.Format)
	opts.Target = t.process.Parser()
	opts.MaxSize = cmp.Or(opts.MaxSize, t.process.MaxSize)
	change := host.Change{Kind: host.Replay, Place: host.InDeadLetters, Process: t.source.Process.Name, Target: t.process.Name, DropsCheckpoint: opts.DropCheckpoint}
	if payload != nil {
		change.Kind = host.Edit
	}
	var commitErr error
	err = t.source.deps.Features.Change(ctx, change, func(path *host.Path) (err error) {
		onPath := opts
		onPath.Check = func(dead *core.Job) error { return t.begin(ctx, path, dead, opts.DryRun) }
		onPath.Replayed = func(job *core.Job) {
			t.confirm(ctx, job)
			if opts.Replayed != nil {
				opts.Replayed(job)
			}
		}
		// The commit happens in Progress, which deadops calls after each batch. It tells the features which jobs are replayed.
		// Progress cannot return an error, so commitErr keeps the first.
		onPath.Progress = func(report deadletter.Report) {
			commitErr = cmp.Or(commitErr, path.Commit(ctx))
			clear(t.unconfirmed)
			if opts.Progress != nil {
				opts.Progress(report)
			}
		}
		if payload == nil {
			report, err = deadops.Replay(ctx, t.source.Store, t.port, filter, onPath)
		} else {
			report, err = deadops.ReplayEdited(ctx, t.source.Store, t.port, filter, payload, onPath)
		}
		return err
	})
	return report, cmp.Or(err, commitErr)
}

// begin returns why a dead letter must stay.
func (t *replayTarget) begin(ctx context.Context, path *host.Path, dead *core.Job, isDryRun bool) error {
	job := &host.ChangedJob{Old: dead}
	err := path.Check(ctx, []*host.ChangedJob{job})
	if err == nil && !isDryRun {
		err = path.Prepare(ctx)
	}
	err = cmp.Or(err, job.Err)
	job.Err = errNotReplayed
	if err == nil {
		t.unconfirmed[dead.ID] = append(t.unconfirmed[dead.ID], job)
	}
	return err
}

// confirm leaves a job that cannot be decoded now to its worker.
func (t *replayTarget) confirm(ctx context.Context, replayed *core.Job) {
	sameID := t.unconfirmed[replayed.ID]
	if len(sameID) > 0 {
		t.unconfirmed[replayed.ID] = sameID[1:]
		sameID[0].New, sameID[0].Err = AsDelivered(ctx, t.process, replayed)
	}
}
