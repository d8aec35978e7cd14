package idempotency

import (
	"cmp"
	"context"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/host"
)

// answerChange is about the lease that a job keeps between two runs. The key of a finished job is a hash, and expires.
func (s *standIns) answerChange(kind host.ChangeKind) host.Answer {
	switch kind {
	case host.Empty, host.Erase:
		return host.Answer{Prepare: s.freeLeaving}
	case host.Move:
		return host.Answer{Commit: s.freeLeaving}
	case host.Cancel:
		return host.Answer{} // A job that has yielded is ready, so a worker soon drops it and ends its lease.
	case host.Retry, host.Reschedule, host.Edit:
		return host.Answer{} // The job keeps the id and checkpoint by which it takes its lease back.
	case host.Replay:
		return host.Answer{} // A dead letter holds no key.
	}
	return host.Answer{}
}

// freeLeaving ends the leases of the jobs that will not continue in their process.
func (s *standIns) freeLeaving(ctx context.Context, c *host.Change) error {
	staysInProcess := c.Kind == host.Move && c.Target == c.Process
	if c.Place != host.InQueue || staysInProcess {
		return nil
	}
	var leaving []*core.Job
	for _, job := range c.Jobs {
		mayHaveReplacement := job.IsStale && c.Kind == host.Empty
		if !mayHaveReplacement {
			leaving = append(leaving, cmp.Or(job.New, job.Old))
		}
	}
	return s.free(ctx, c.Process, leaving)
}
