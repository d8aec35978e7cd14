package track

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/errtext"
	"github.com/goconsumer/consumer/internal/engineapi/jobrun"
	"github.com/goconsumer/consumer/internal/recordstore"
	"github.com/goconsumer/consumer/internal/shared/duplicate"
	"github.com/goconsumer/consumer/internal/shared/jobrecord"
	"github.com/goconsumer/consumer/tracking"
)

// run is one delivery, from its admission to its completion.
type run struct {
	recorder *Recorder
	// hooks belongs to the process that received the job.
	hooks *hooks
	jobrecord.Subject
	ticket *core.Ticket

	// Guarded by recorder.mu.
	ctx     context.Context // the handler's; nil until it starts
	started time.Time
	// renewed is the time of the start or of the last heartbeat.
	renewed time.Time
	pending *update
	version int
	// reports is the last value of Marker.Reports that the run has seen.
	reports   int64
	cancelled bool
	guessed   bool // cancelled because its content equals that of a cancelled foreign job
	confirmed bool // see confirm
	finished  bool
	mustAsk   bool // it has promised to ask the store before it starts
	// isStarting is set once the run has passed begin. Its start then answers a lock.
	isStarting bool
	// promisedTo is the end of the latest lock that the run has answered.
	promisedTo time.Time
	promisedAt time.Time
	// promiseWritten is the value of buffer.written from which the promise is stored.
	promiseWritten int

	resultError string // why the latest result is not stored

	// outcome is nil if there is nothing to write. It is stored once buffer.written has reached outcomeWritten.
	outcome           *update
	outcomeWritten    int
	wasFoundCancelled bool
}

var _ jobrun.Reporter = (*run)(nil)

// updateLocked returns the run's buffered update, adding one if needed. It returns nil if
// the run is over or the buffer is full.
func (r *run) updateLocked() *update {
	if r.finished {
		return nil
	}
	if r.pending == nil || r.pending.taken {
		r.version++
		r.pending = &update{handler: r.ctx, isAwaited: r.hooks.required, Update: jobrecord.Update{
			Subject: r.Subject, At: r.started, Ran: r.ctx != nil,
			Attempt: jobrecord.Attempt{Number: r.Job.Attempt, Worker: r.recorder.worker, StartedAt: r.started, Version: r.version},
		}}
		if !r.recorder.buffer.openLocked(r.pending) {
			r.pending = nil
		}
	}
	return r.pending
}

// finish queues the outcome of the run, after cancelling it if asked to.
func (r *run) finish(cancel bool) {
	rec, end := r.recorder, r.ticket.Completion()
	rec.mu.Lock()
	defer rec.mu.Unlock()
	defer func() { r.finished = true }()
	if cancel {
		r.cancelled = true
		r.guessed = r.Foreign && r.ctx == nil
		r.ticket.Cancel()
	}
	switch {
	case end.Lost:
		end.Decision = core.Decision{Outcome: jobrecord.OutcomeLost, Error: jobrun.ErrLost.Error()}
	case r.cancelled && end.Outcome != core.OutcomeSuccess:
		end.Decision = core.Decision{Outcome: core.OutcomeDiscarded, Reason: jobrun.ReasonCancelled, Error: jobrun.ErrCancelled.Error()}
	case end.Outcome == core.OutcomeSuccess && r.resultError != "":
		end.Reason = jobrecord.ReasonResultNotStored
		end.Error = r.resultError
	case skippedAsDone(r.Job, end):
		end.Decision = core.Decision{Outcome: core.OutcomeSuccess, Reason: jobrecord.ReasonDuplicate}
	}
	r.finished = false // finish is called again if the first write finds the job cancelled
	if r.ctx == nil {
		isReleasedUnreported := end.Outcome == core.OutcomeReleased && r.version == 0
		if end.Lost || isReleasedUnreported {
			return // it is still waiting
		}
		r.started = rec.uniqueNow()
		r.pending = nil
	}
	u := r.updateLocked()
	if r.guessed && end.Reason == jobrun.ReasonCancelled {
		r.traceGuess(u)
	}
	if u == nil {
		return
	}
	a := &u.Attempt
	a.Outcome = end.Outcome
	a.Error = errtext.Cut(end.Error, maxTextBytes)
	a.FinishedAt = r.started.Add(end.Cost)
	u.Reason = end.Reason
	u.Failed = end.Spared
	if end.Wait != nil {
		u.WaitReason = end.Wait.Reason
	}
	u.BlocksKey = end.BlocksKey && end.Next != nil
	if end.Next != nil && end.Reason != jobrun.ReasonHeld {
		u.RunAt = a.FinishedAt.Add(end.Delay)
	}
	r.addCheckpointLocked(u, end)
	rec.buffer.queueLocked(u)
	r.outcome = u
	r.outcomeWritten = rec.buffer.written + len(rec.buffer.updates)
}

// addCheckpointLocked has the record's envelope follow the job's checkpoint, so that a retry by an operator
// keeps it. A complete job would start again from the beginning, so its record drops the checkpoint.
func (r *run) addCheckpointLocked(u *update, end core.Completion) {
	if end.Lost || !r.HasPayload {
		return
	}
	if end.Outcome == core.OutcomeSuccess {
		// After a crash, the record can have a checkpoint that the delivered body lacks.
		mayBeRecorded := r.Redelivered && end.Checkpointed != nil
		if mayBeRecorded || r.Job.Checkpoint().Value != nil {
			u.Checkpointed = r.Job.WithCheckpoint(core.Checkpoint{})
		}
		return
	}
	if end.Checkpointed != nil && r.recorder.buffer.reserveLocked(u, len(end.Checkpointed.Checkpoint().Value)) {
		u.Checkpointed = end.Checkpointed
	}
}

// traceGuess notes in both logs that a message was dropped for its content.
func (r *run) traceGuess(u *update) {
	const detail = "dropped one message with the id, type and payload of a cancelled job; set meta.publishId to tell such jobs apart"
	r.recorder.options.Logger.Warn("tracking.cancelled_by_content", "process", r.Process, "jobId", r.Job.ID, "detail", detail)
	if u != nil {
		u.Logs = append(u.Logs, newLogLine(r.Job.Attempt, detail))
	}
}

// Progress implements jobrun.Reporter.
func (r *run) Progress(done, total int64, data json.RawMessage) {
	if err := checkValue(&r.recorder.options, "progress data", data); err != nil {
		r.Log(err.Error())
		data = nil
	}
	progress := newProgress(done, total, data)
	r.amend(func(u *update) {
		growth := len(data)
		if u.Progress != nil {
			growth -= len(u.Progress.Data)
		}
		if r.recorder.buffer.reserveLocked(u, growth) {
			u.Progress = progress
		}
	})
}

// Log implements jobrun.Reporter.
func (r *run) Log(text string) {
	const overhead = 64
	line := newLogLine(r.Job.Attempt, text)
	r.amend(func(u *update) {
		kept, growth := u.Logs, overhead+len(line.Text)
		if len(kept) == recordstore.MaxLogLines {
			kept, growth = kept[1:], len(line.Text)-len(kept[0].Text)
		}
		if r.recorder.buffer.reserveLocked(u, growth) {
			u.Logs = append(kept, line)
		}
	})
}

// Result implements jobrun.Reporter.
func (r *run) Result(value json.RawMessage) {
	if err := checkValue(&r.recorder.options, "result", value); err != nil {
		r.Log(err.Error())
		r.ResultError(err.Error())
		return
	}
	value = bytes.Clone(value)
	// This error stays unless the buffer has room for the result.
	r.ResultError("result not stored: the tracking buffer was full")
	r.amend(func(u *update) {
		if r.recorder.buffer.reserveLocked(u, len(value)-len(u.Result)) {
			u.Result = value
			r.resultError = ""
		}
	})
}

// ResultError receives jobrun.ReportResultError.
func (r *run) ResultError(cause string) {
	r.recorder.mu.Lock()
	defer r.recorder.mu.Unlock()
	r.resultError = cause
}

func (r *run) amend(change func(*update)) {
	r.recorder.mu.Lock()
	defer r.recorder.mu.Unlock()
	u := r.updateLocked()
	if u != nil {
		change(u)
	}
}

// skippedAsDone reports whether idempotency discarded a job as a duplicate of itself.
func skippedAsDone(job *core.Job, end core.Completion) bool {
	id, ok := duplicate.DoneBy(end)
	return ok && id == job.ID
}

func checkValue(o *tracking.Options, name string, value json.RawMessage) error {
	switch {
	case len(value) > o.MaxValueSize:
		return fmt.Errorf("%s not stored: it has %d bytes, tracking.max_value_size is %d", name, len(value), o.MaxValueSize)
	case len(value) > 0 && !json.Valid(value):
		return fmt.Errorf("%s not stored: it is not valid JSON", name)
	case !utf8.Valid(value):
		return fmt.Errorf("%s not stored: it is not valid UTF-8", name)
	}
	return nil
}

func newProgress(done, total int64, data json.RawMessage) *jobrecord.Progress {
	p := &jobrecord.Progress{Done: max(done, 0), Total: max(total, 0), Data: bytes.Clone(data)}
	if total > 0 {
		p.Percent = int(min(100*float64(p.Done)/float64(total), 100))
	}
	return p
}

func newLogLine(attempt int, text string) jobrecord.LogLine {
	return jobrecord.LogLine{Time: time.Now().UTC(), Attempt: attempt, Text: strings.Clone(errtext.CutEnd(text, maxTextBytes))}
}
