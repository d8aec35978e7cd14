package tracking

import (
	"cmp"
	"encoding/json"
	"slices"
	"strings"
	"time"

	"github.com/goconsumer/consumer/core"
)

// subject is the job that an update is about.
type subject struct {
	job        *core.Job // read only, and cut to the size limits
	hasPayload bool
	process    string
	revision   int64
	step       int // attempts plus deferrals
}

// report is what a handler has reported since the last update.
type report struct {
	progress *JobProgress
	result   json.RawMessage
	logs     []LogLine
}

// update is an observation by a publisher or a worker. Applying it twice has no effect.
type update struct {
	subject
	report
	at      time.Time // of the publish, the handler's start, or a decision without a handler
	ran     bool      // a handler started
	attempt Attempt   // zero for a publish
	reason  string
	runAt   time.Time // end of the delay that follows

	size  int  // bytes counted against the buffer
	taken bool // the writer has it, so it must not change
}

// apply merges an update into a record.
func (o *Options) apply(e *edit, u *update, now time.Time) {
	if e.State == "" || u.revision > e.revision {
		e.beginRevision(u)
		o.touch(e, now)
	}
	if !u.ran && u.attempt.Outcome == "" {
		return
	}
	state, _ := transition(u.attempt.Outcome)
	if i := slices.Index(e.outstanding, u.revision); i >= 0 && state.Finished() {
		e.outstanding = slices.Delete(e.outstanding, i, i+1)
		if len(e.outstanding) == 0 && undated(e.cancelBelow) {
			e.cancelBelow = 0 // later jobs with this id have the same revision, and must run
		}
		o.touch(e, now)
	}
	if e.removed || u.ran && !e.recordAttempt(u.attempt) {
		return
	}
	if e.accepts(u, state) {
		e.advance(u, now)
	} else {
		e.addReport(report{logs: u.logs}, now)
	}
	e.inheritResult(u)
	o.touch(e, now)
}

// beginRevision resets a record for a newly published job. History and marker stay.
func (e *edit) beginRevision(u *update) {
	if e.Result != nil {
		e.earlierResult = e.Result
	}
	if !e.visible() {
		e.Job = Job{ID: e.ID, CreatedAt: createdAt(u)}
	}
	e.Job = Job{
		ID: e.ID, Seq: e.Seq, CreatedAt: e.CreatedAt, Attempts: e.Attempts,
		Process: u.process, Type: core.CutText(u.job.Type, maxTypeBytes), State: StateInactive,
		Attempt: u.job.Attempt - 1, MaxAttempts: u.job.MaxAttempts,
	}
	e.Priority, _ = u.job.Meta.Priority()
	e.revision, e.step, e.stepAt, e.removed = u.revision, 0, time.Time{}, false
	e.envelope, e.hasPayload = u.job.As(core.FormatJob).Append(nil), u.hasPayload
	e.removeOnComplete = strings.Trim(string(u.job.Meta.Get("removeOnComplete")), `"`) == "true" // publish --meta writes a string
	if u.attempt.Outcome == "" && u.runAt.After(u.at) {
		e.State, e.RunAt = StateDelayed, u.runAt
	}
	e.emit(EventEnqueue, u.at)
}

// createdAt is the publish time in the revision, if that is plausible.
func createdAt(u *update) time.Time {
	if published := time.UnixMicro(u.revision); published.Year() >= 2000 && published.Before(u.at) {
		return published
	}
	return u.at
}

// recordAttempt adds a run to the history or updates it. It reports false if the history
// already has this version of the run, or a later one.
func (e *edit) recordAttempt(a Attempt) bool {
	i, found := slices.BinarySearchFunc(e.Attempts, a, func(x, y Attempt) int {
		return cmp.Or(x.StartedAt.Compare(y.StartedAt), cmp.Compare(x.Worker, y.Worker))
	})
	switch {
	case !found:
		e.Attempts = slices.Insert(e.Attempts, i, a)
		e.Attempts = e.Attempts[max(len(e.Attempts)-maxAttempts, 0):]
	case e.Attempts[i].version < a.version:
		e.Attempts[i] = a
	default:
		return false
	}
	e.worked += a.Duration()
	return true
}

// accepts reports whether u may move the record to state.
func (e *edit) accepts(u *update, state State) bool {
	switch {
	case u.revision != e.revision:
		return false
	case state.Finished() || e.State.Finished():
		return state.rank() > e.State.rank()
	}
	order := cmp.Or(cmp.Compare(u.step, e.step), u.at.Compare(e.stepAt))
	return order > 0 || order == 0 && u.ran
}

// advance applies the start, reports and outcome in an accepted update.
func (e *edit) advance(u *update, now time.Time) {
	e.Process, e.MaxAttempts = u.process, u.job.MaxAttempts
	e.step, e.stepAt = u.step, u.at
	e.closeLostAttempts(u.at)
	if u.ran {
		e.promote(u.at) // the worker was faster than the sweeper
		e.State, e.Attempt = StateActive, u.attempt.Number
		if !e.StartedAt.Equal(u.at) {
			e.StartedAt = u.at
			e.emit(EventStart, u.at)
		}
	}
	e.addReport(u.report, now)
	if u.attempt.Outcome == "" {
		return
	}
	if !u.runAt.IsZero() {
		e.RunAt = u.runAt
	}
	e.conclude(u.attempt.Outcome, u.reason, u.attempt.Error, u.attempt.FinishedAt)
}

// closeLostAttempts marks open runs as lost, except the one that started at current. A
// later update from such a run corrects this.
func (e *edit) closeLostAttempts(current time.Time) {
	for i := range e.Attempts {
		if a := &e.Attempts[i]; a.Outcome == "" && !a.StartedAt.Equal(current) {
			a.Outcome = OutcomeLost
		}
	}
}

func (e *edit) addReport(r report, now time.Time) {
	if r.progress != nil {
		e.Progress = *r.progress
		e.emit(EventProgress, now)
	}
	if r.result != nil {
		e.Result = r.result
	}
	if len(r.logs) > 0 {
		e.logs, e.hasLogs = append(e.logs, r.logs...), true
		e.emit(EventLog, now)
	}
}
