package manage

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/deadletter"
	"github.com/goconsumer/consumer/internal/deadops"
	"github.com/goconsumer/consumer/internal/feature/tracking/track"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/pgsql"
	"github.com/goconsumer/consumer/internal/shared/jobrecord"
	"github.com/goconsumer/consumer/tracking"
)

// Jobs adds to a Tracker the job operations that also need a broker.
type Jobs struct {
	*track.Tracker
	deps    *Deps
	process string // It is empty for any.
	// dropsCheckpoint makes a retried job start from the beginning.
	dropsCheckpoint bool
}

// JobsOf returns the job operations. The error wraps tracking.ErrDisabled.
func JobsOf(deps *Deps) (*Jobs, error) {
	if jobs := deps.Tracker; jobs != nil {
		return &Jobs{Tracker: jobs, deps: deps}, nil
	}
	if deps.Config().Tracking != nil && deps.Role() == host.RoleClient {
		return nil, host.Errorf(tracking.ErrDisabled, "the tracking store is in the memory of the running host: "+
			"use its REST API or dashboard, or set tracking.transport to a Redis or PostgreSQL transport")
	}
	return nil, tracking.ErrDisabled
}

// CheckVersion returns a *core.SetupError if the records are in tables that a migration has yet to fill.
func (j *Jobs) CheckVersion(ctx context.Context) error {
	cfg := j.deps.StartupConfig()
	db := j.deps.Stores.StoreDB(cfg, cfg.Tracking.Transport)
	if db == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	return pgsql.VerifyVersion(ctx, db, pgsql.Tracking)
}

// In returns the operations on the jobs of one process, or of any if it is empty.
func (j *Jobs) In(process string) *Jobs {
	return &Jobs{Tracker: j.Tracker.In(process), deps: j.deps, process: process, dropsCheckpoint: j.dropsCheckpoint}
}

// DroppingCheckpoint returns operations whose retries start from the beginning, if drop is set.
func (j *Jobs) DroppingCheckpoint(drop bool) *Jobs {
	changed := *j
	changed.dropsCheckpoint = drop
	return &changed
}

// Retry runs a job now. A dead job is replayed from its dead letter, another finished job
// runs again, and a delayed or failed job skips the rest of its delay.
func (j *Jobs) Retry(ctx context.Context, id string) error {
	job, err := j.Resolve(ctx, id)
	if err != nil {
		return err
	}
	id = job.ID
	if job.BlocksKey() {
		return j.resume(ctx, id, 0)
	}
	// A broker can dead-letter a waiting job by itself, for example after a TTL.
	if job.State == tracking.StateDead || job.State == tracking.StateInactive || job.Reason == jobrecord.ReasonLost {
		found, err := withDeadLetter(ctx, j.deps, job, func(letters *DeadLetters, filter deadletter.Filter) (int, error) {
			report, err := letters.Replay(ctx, "", filter, deadops.ReplayOptions{DropCheckpoint: j.dropsCheckpoint})
			return report.Replayed, cmp.Or(err, report.Refusal)
		})
		if found || err != nil {
			return cmp.Or(err, j.Recorder.Flush(ctx))
		}
	}
	if job.State == tracking.StateInactive {
		return alreadyIn(job.Job)
	}
	return j.replace(ctx, host.Retry, id, func(current tracking.Job, next *core.Job) (time.Duration, error) {
		if current.State != job.State {
			return 0, alreadyIn(current)
		}
		return 0, nil
	})
}

// alreadyIn refuses to run a job now that is in its state already.
func alreadyIn(job tracking.Job) error {
	if job.State == tracking.StateInactive && job.Reason != "" {
		return host.Errorf(tracking.ErrWrongState, "job %q is already %s (%s)", job.ID, job.State.Label(), job.Reason)
	}
	return host.Errorf(tracking.ErrWrongState, "job %q is already %s", job.ID, job.State.Label())
}

// checkKeepsPlace refuses to replace an ordered job that is ready by one that is ready too. That would not
// run sooner, and the later jobs of its order would overtake it.
func checkKeepsPlace(settings *host.Settings, current tracking.Job, next *core.Job, delay time.Duration) error {
	process := settings.Config().Process(current.Process)
	if process == nil || current.State != tracking.StateInactive || delay > 0 {
		return nil
	}
	isOrdered := process.Ordering == core.OrderingPartition || process.Ordering == core.OrderingQueue
	if process.Ordering == core.OrderingKey {
		isOrdered = next.OrderingKeyBy(process.OrderBy) != ""
	}
	if !isOrdered {
		return nil
	}
	return host.Errorf(tracking.ErrWrongState, "job %q is already ready, and would only lose its place in its order", current.ID)
}

// SetPriority changes the priority of a waiting job. It keeps its due time.
func (j *Jobs) SetPriority(ctx context.Context, id string, priority core.Priority) error {
	return j.replace(ctx, host.Reschedule, id, func(current tracking.Job, next *core.Job) (time.Duration, error) {
		if current.State.Finished() {
			return 0, host.Errorf(tracking.ErrWrongState, "job %q is %s: only a waiting job can change its priority", id, current.State.Label())
		}
		process, err := j.deps.Process(current.Process)
		if err != nil {
			return 0, err
		}
		if err := errors.Join(next.Meta.Set("priority", priority.String()), host.CheckPriority(process, next)); err != nil {
			return 0, err
		}
		return max(time.Until(current.RunAt), 0), nil
	})
}

// maxDelay is well within time.Duration.
const maxDelay = 100 * 365 * 24 * time.Hour

// Reschedule moves a waiting job to an earlier or later time. A past time means now.
func (j *Jobs) Reschedule(ctx context.Context, id string, at time.Time) error {
	if at.IsZero() || time.Until(at) > maxDelay {
		return host.Errorf(tracking.ErrInvalid, "the new time must be set and within 100 years, not %s", at.UTC().Format(time.RFC3339))
	}
	return j.replace(ctx, host.Reschedule, id, func(current tracking.Job, next *core.Job) (time.Duration, error) {
		if current.State.Finished() {
			return 0, host.Errorf(tracking.ErrWrongState, "job %q is %s: only a waiting job can be rescheduled", id, current.State.Label())
		}
		delay := max(time.Until(at), 0)
		if deadline, set := next.Meta.Deadline(); set && time.Until(deadline) <= delay {
			return 0, host.Errorf(tracking.ErrInvalid, "job %q would miss its deadline, %s", id, deadline.UTC().Format(time.RFC3339))
		}
		return delay, nil
	})
}

// SetState is Retry for StateInactive and Cancel for StateDiscarded. Only a worker can
// move a job to any other state.
func (j *Jobs) SetState(ctx context.Context, id string, state tracking.State) error {
	switch state {
	case tracking.StateInactive:
		return j.Retry(ctx, id)
	case tracking.StateDiscarded:
		return j.Cancel(ctx, id)
	}
	return host.Errorf(tracking.ErrInvalid, "a job cannot be set to %q: use inactive to run it now, or discarded to cancel it", state)
}

// Remove cancels a job if it is unfinished, and erases its record, log, checkpoint, dead letter and waiting message.
func (j *Jobs) Remove(ctx context.Context, id string) error {
	return j.remove(ctx, id, newErasure(j.deps))
}

// RemoveAndExplain is Remove that also describes the copies that stay.
func (j *Jobs) RemoveAndExplain(ctx context.Context, id string) (kept []string, _ error) {
	e := newErasure(j.deps)
	err := j.remove(ctx, id, e)
	return e.kept(ctx), err
}

// subscribersError is tracking.ErrAmbiguous for the records of one event.
type subscribersError interface {
	error
	Subscribers() []string
}

func (j *Jobs) remove(ctx context.Context, id string, e *erasure) error {
	id = j.identify(ctx, id)
	if err := j.recordUnseen(ctx, j.process, id); err != nil {
		return err
	}
	if err := j.checkWorkersOf(ctx, id); err != nil {
		return err
	}
	err := j.removeOnce(ctx, id, e)
	if event, ok := errors.AsType[subscribersError](err); ok && j.process == "" {
		// The last removal names no process, so that it also covers the subscribers that have no record yet.
		for _, process := range event.Subscribers()[1:] {
			if err := j.In(process).remove(ctx, id, e); err != nil {
				return err
			}
		}
		err = j.removeOnce(ctx, id, e)
	}
	if errors.Is(err, tracking.ErrWrongState) { // The job may have died or been published again since it was read.
		return j.removeOnce(ctx, id, e)
	}
	return err
}

func (j *Jobs) removeOnce(ctx context.Context, id string, e *erasure) error {
	ref, err := j.Actions.RefOf(ctx, id)
	if err != nil {
		return err
	}
	job, err := j.Queries.Resolve(ctx, id)
	if job.State == tracking.StateDead || job.Reason == jobrecord.ReasonLost {
		_, err = withDeadLetter(ctx, j.deps, job, func(letters *DeadLetters, filter deadletter.Filter) (int, error) {
			if err := letters.awaitNamed(ctx, filter); err != nil {
				return 0, err
			}
			return letters.purgeRecorded(ctx, filter, deadops.PurgeOptions{})
		})
	}
	if err != nil {
		return err
	}
	errs, _ := e.remove(ctx, j.Tracker, []track.Ref{ref}) // The job has the error of a store too.
	return errs[0]
}

// withDeadLetter calls use, which returns the number of matches, with a filter for the job's dead
// letter. It reports false if there is none, or if the dead letters cannot be read.
func withDeadLetter(ctx context.Context, deps *Deps, job track.Resolved, use func(*DeadLetters, deadletter.Filter) (int, error)) (bool, error) {
	all, unreachable := allDeadLetters(ctx, deps, job.Process)
	for _, letters := range all {
		n, err := use(letters, deadletter.Filter{ID: job.ID, Where: samePublish{job}, Limit: 1})
		if n > 0 || err != nil {
			return n > 0, err
		}
	}
	return false, unreachable
}

// samePublish skips the dead letters of other jobs with the same id.
type samePublish struct{ job track.Resolved }

func (s samePublish) Match(e *deadletter.Entry) bool {
	return e.Record.Job != nil && s.job.Describes(e.Record.Job)
}
