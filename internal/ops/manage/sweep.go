package manage

import (
	"cmp"
	"context"
	"errors"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/brokerops"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/transport"
)

// sweep deletes single messages from the queues of a process, at its present address and at its previous ones.
type sweep struct {
	deps   *Deps
	change host.Change
	// covers chooses the messages. It also gets those that workers hold, and may get one several times.
	covers func(*core.Job) bool
	// deleting is told of each job that is about to go. It may be nil.
	deleting func(*core.Job)
}

// run reports whether a worker has held one of the jobs. It reads every queue that it can. The error is
// errors.ErrUnsupported if a broker cannot delete one message, and nothing else has failed.
func (s sweep) run(ctx context.Context) (held bool, _ error) {
	queues, failures := s.deps.Queues.WithPrevious(ctx, s.change.Process)
	var unsupported error
	for _, queue := range queues {
		driver, err := s.deps.Connections.CurrentDriver(queue.Transport)
		eraser, canErase := driver.(brokerops.Eraser)
		if canErase {
			err = s.deps.Features.Change(ctx, s.change, func(path *host.Path) error {
				isHeldHere, err := s.pass(ctx, path, queue, eraser)
				held = held || isHeldHere
				return err
			})
		} else if err == nil {
			unsupported = host.Errorf(errors.ErrUnsupported, "transport %s cannot search or delete the messages of queue %s", queue.Transport, queue.Queue)
		}
		failures = errors.Join(failures, err)
	}
	return held, cmp.Or(failures, unsupported)
}

func (s sweep) pass(ctx context.Context, path *host.Path, queue *config.Process, eraser brokerops.Eraser) (held bool, err error) {
	parser := queue.Parser()
	var outage error
	matches := func(stored transport.StoredJob) bool {
		if outage != nil {
			return false
		}
		job, err := parser.Parse(ctx, stored.Delivery())
		if errors.Is(err, core.ErrUnavailable) {
			outage = err
		}
		return err == nil && s.covers(job)
	}
	prepare := func(batch []transport.StoredJob) error {
		var jobs []*host.ChangedJob
		for _, stored := range batch {
			job, err := parser.Parse(ctx, stored.Delivery())
			if err != nil {
				return err
			}
			// A caller that has the records has cancelled their jobs.
			jobs = append(jobs, &host.ChangedJob{Old: job, Due: stored.Due, IsStale: s.change.KeepsRecords})
		}
		// The driver has deleted the previous batch.
		err := cmp.Or(path.Commit(ctx), path.Begin(ctx, jobs))
		if err != nil || s.deleting == nil {
			return err
		}
		for _, job := range jobs {
			s.deleting(job.Old)
		}
		return nil
	}
	held, err = eraser.Erase(ctx, s.deps.Binding(queue), brokerops.Erasure{Matches: matches, Prepare: prepare})
	return held, cmp.Or(err, outage)
}

// readQueues visits the messages of a process, with the errors of sweep.run.
func readQueues(ctx context.Context, deps *Deps, process string, visit func(*core.Job)) error {
	reading := sweep{deps: deps, change: host.Change{Kind: host.Erase, Process: process}, covers: func(job *core.Job) bool {
		visit(job)
		return false
	}}
	_, err := reading.run(ctx)
	return err
}
