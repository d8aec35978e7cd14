package host

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/shared/duplicate"
	"github.com/goconsumer/consumer/internal/shared/maxsize"
)

const stateHint = "needs a state store: add a state section to the config file, or consumer.WithState"

// CheckJob applies every rule for a job that a request describes. It contacts no server.
//
// A publish itself applies only CheckOptions and the size limit, because replays and files of
// envelopes may carry a priority that the process ignores.
func (p *Publishers) CheckJob(process *config.Process, out core.Outgoing) error {
	return cmp.Or(CheckPriority(process, out.Job), p.CheckOptions(process, out), CheckSize(process, out.Job))
}

// CheckPriority returns ErrInvalid if job has a priority that the process would ignore.
func CheckPriority(process *config.Process, job *core.Job) error {
	if priority, _ := job.Meta.Priority(); priority != core.PriorityNormal && process.Topic == nil && process.Priority != core.PriorityLevels {
		return Errorf(ErrInvalid, "process %s has priority: none, so priority %s would be ignored: leave it out, or set priority: levels, which is QueueConfig.Priorities in Go", process.Name, priority)
	}
	return nil
}

// CheckSize returns an error that wraps core.ErrTooLarge if the process would dead-letter
// job for its size.
func CheckSize(process *config.Process, job *core.Job) error {
	return maxsize.CheckEnvelope(process.Name, job.As(process.Format).Append(nil), process.MaxSize)
}

// CheckOptions returns ErrInvalid if a job's options for debounce and uniqueness are malformed or
// cannot work in a process. For a topic it checks every option.
func (p *Publishers) CheckOptions(process *config.Process, out core.Outgoing) error {
	if process.Topic != nil {
		return p.checkEvent(process, out)
	}
	if !duplicate.HasOptions(out.Job) || out.Job.Meta.Replayed() > 0 { // a replay is neither debounced nor unique
		return nil
	}
	if err := p.optionsError(process, out); err != nil {
		return Errorf(ErrInvalid, "%w", err)
	}
	return nil
}

func (p *Publishers) optionsError(process *config.Process, out core.Outgoing) error {
	job, stateless := out.Job, p.Config().State == nil
	wait, _, err := duplicate.DebounceTimes(job, process.Debounce.Wait, process.Debounce.MaxWait)
	deadline, hasDeadline := job.Meta.Deadline()
	err = cmp.Or(err, duplicate.CheckUntil(job))
	switch {
	case duplicate.DebounceKey(job) != "" && duplicate.UniqueKey(job) != "":
		return errors.New("debounce (meta.debounceKey) cannot be combined with unique (meta.uniqueKey): one keeps the last job and the other the first")
	case err != nil:
		return err
	case stateless && duplicate.UntilFinished(job, false):
		return errors.New("unique until finished (meta.uniqueUntil) " + stateHint)
	case wait == 0:
		return nil
	case stateless:
		return errors.New("debounce (meta.debounceKey) " + stateHint)
	case out.Delay > 0:
		return errors.New("debounce (meta.debounceKey) cannot be combined with a delay: the quiet period is the job's delay")
	case process.Ordering == core.OrderingQueue:
		return errors.New("debounce (meta.debounceKey) cannot be combined with ordering: queue, because later jobs overtake a debounced job")
	case process.Ordering != core.OrderingNone && job.Meta.PartitionKey() != "":
		return errors.New("debounce (meta.debounceKey) cannot be combined with an ordering key (meta.partitionKey), because later jobs overtake a debounced job")
	case job.KeyBy(process.OrderBy) != "":
		return fmt.Errorf("debounce (meta.debounceKey) cannot be combined with an ordering key (%s), because later jobs overtake a debounced job", process.OrderBy)
	case hasDeadline && time.Until(deadline) <= wait:
		return fmt.Errorf("the deadline (meta.deadline) is before the end of the debounce wait (meta.debounceMs) of %s, so the job would never run", wait)
	}
	return nil
}

// checkJobs sends no job of a batch that has an invalid one.
func (p *Publishers) checkJobs(process *config.Process) func(next core.PublishFunc) core.PublishFunc {
	return func(next core.PublishFunc) core.PublishFunc {
		return func(ctx context.Context, jobs []core.Outgoing) (errs []error) {
			if process.Topic == nil && !slices.ContainsFunc(jobs, func(out core.Outgoing) bool { return duplicate.HasOptions(out.Job) }) {
				return next(ctx, jobs)
			}
			for i, out := range jobs {
				if err := p.CheckOptions(process, out); err != nil {
					if errs == nil {
						errs = slices.Repeat([]error{core.ErrNotSent}, len(jobs))
					}
					errs[i] = err
				}
			}
			if errs != nil {
				return errs
			}
			return next(ctx, slices.Clone(jobs)) // debounce sets delays, and the caller may send its slice again
		}
	}
}
