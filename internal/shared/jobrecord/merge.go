package jobrecord

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/errtext"
	"github.com/goconsumer/consumer/internal/engineapi/jobrun"
)

// Apply merges an update into an entry. Updates arrive late, twice and out of order.
//
// Apply first finds the publish that the update is about, or adds it. Only an update of the current publish can change
// the record's state. An update of another publish can still add an attempt, log lines or a reason for waiting.
//
// Apply sets u.FoundCancelled as a result for the caller.
func (r *Rules) Apply(entry *Entry, u *Update, now time.Time) {
	if u.Status == PublishRefused {
		entry.deleteRefused(u, now)
		return
	}
	// Leave out the records of other subscribers.
	entry = entry.SeenBy(&u.Subject)
	e, p := entry.Find(u)
	isNew := p == nil // no record lists this publish
	// When a cancelled job finishes, its message has left the broker and must leave the stale index. The store removes it
	// if the record has the publish with its Cancelled flag. Pruning loses that flag, even if an update adds the publish
	// again. The call below covers that case, and does nothing for a job that was not cancelled.
	isListedAsCancelled := p != nil && p.Cancelled
	if u.state().Finished() && !isListedAsCancelled {
		entry.UnindexPrunedMessage(&u.Subject)
	}
	if isNew {
		// A retry gives an undated job a timestamp, so Find can miss a late report of its first run. Add such a run only
		// to the history. As a new publish it would stay open, because the outcome goes to the publish of the retry.
		newer := entry.recordSeenAfter(u)
		if newer != nil {
			r.addLateAttempt(newer, u, now)
			return
		}
		e = entry.recordForNewPublish(u, now)
		p = r.addPublishOf(e, u, now)
	}
	// If several subscribers have this publish, mark all records but one as copies.
	// A read that names no process returns the remaining one, the original.
	if isNew || u.IsPublish() {
		entry.chooseOriginal(e, u)
	}
	if isNew {
		r.inheritCancellation(entry, e, p, now)
	}
	// A worker has reported before the publisher, whose update may never come. So the publish takes its unique key now,
	// unless another has it. A subscriber's copy takes none: the key belongs to the process that the job was published to.
	if isNew && !u.IsPublish() && !e.IsCopy {
		e.assignUniqueKeyIfFree(p, u)
	}
	// A pruned publish has lost its Cancelled flag. It is cancelled if its revision is below e.Floor.
	u.FoundCancelled = p.Cancelled || u.isBelowFloor(e.Floor)
	// The publisher's update assigns the unique key even if another publish has it. So does a worker's update of a publish
	// that was read from the base layout (UnknownTag), which stores no unique key.
	suppliesUniqueKey := u.IsPublish() || p.Tag == UnknownTag
	if suppliesUniqueKey && !p.Cancelled {
		e.assignUniqueKey(p, u)
	}
	if u.IsPublish() {
		e.recordPublishedAs(p, u)
		r.reopenIfSentAgain(e, p, u, now)
	} else {
		r.applyWorkerUpdate(e, p, u, now)
	}
}

// deleteRefused deletes the record of a failed publish. It keeps a record that a worker or an operator has changed,
// because the broker may have stored the job and lost only its reply.
func (entry *Entry) deleteRefused(u *Update, now time.Time) {
	e, p := entry.Find(u)
	isUntouched := p != nil && p.CanStart() && len(e.Publishes) == 1 && e.Visible() && e.Step == 0
	if isUntouched && !entry.IsLocked(now) {
		e.Remove(now)
		e.Changed = true
		e.Deleted = true
		e.Publishes = nil // A later update in the same write then records the job again.
	}
}

// addLateAttempt adds a run that is reported late to the record's history. It does not change the state.
func (r *Rules) addLateAttempt(e *Edit, u *Update, now time.Time) {
	if !u.Ran || e.Removed {
		return
	}
	isNew := e.recordAttempt(u.Attempt)
	if isNew {
		r.Touch(e, now)
	}
}

// addPublishOf adds the update's publish to the record's list. The publish becomes current if it is the latest.
func (r *Rules) addPublishOf(e *Edit, u *Update, now time.Time) *Publish {
	p := e.addPublish(u.Identity)
	if e.isSupersededBy(u, now) {
		e.makeCurrent(p, u)
	}
	p.RunAt = u.RunAt
	r.Touch(e, now)
	return p
}

// recordPublishedAs stores the publisher's name for the process, if the worker has created the record under another name.
func (e *Edit) recordPublishedAs(p *Publish, u *Update) {
	if p.Current && e.Visible() && !e.BelongsTo(u.Process) {
		e.PublishedAs = u.Process
		e.Changed = true
	}
}

// applyWorkerUpdate merges a worker's update into its publish, and then into the record.
func (r *Rules) applyWorkerUpdate(e *Edit, p *Publish, u *Update, now time.Time) {
	// A publish that was read from the base layout has no identity, so it takes that of the worker's job.
	if p.Tag == UnknownTag {
		p.Identity = u.Identity
	}
	// Read this first, because updatePublish may mark the publish as finished.
	isDrop := p.Cancelled && !p.Finished
	r.updatePublish(p, u, u.state(), now)
	// A drop changes no state. It does replace the address that the publisher has assumed with the worker's.
	if isDrop && p.Current && e.Address != "" {
		e.Address = u.Place.Address
	}
	if u.state().Finished() {
		e.RemoveOutstanding(p.Revision)
	}
	if !e.Removed {
		e.mergeRun(p, u, isDrop, now)
	}
	// If this run is of a republished job, cancel the old publish: the republishing program may have died before that.
	if p.Current && u.Ran {
		r.CompleteRepublish(e, now)
	}
	e.inheritResult(u, p.Current)
	r.Touch(e, now)
}

// mergeRun merges a worker's update of p into the record. It stores the attempt. It then applies the state transition,
// or only the log lines if the update is out of date. isDrop reports that p was cancelled and unfinished before the update.
func (e *Edit) mergeRun(p *Publish, u *Update, isDrop bool, now time.Time) {
	state := u.state()
	// A worker's report proves that the job was not lost after all.
	if p.Current {
		e.ReopenIfLost()
	}
	// An update whose attempt the history already has is ignored as a repeat. But two different runs can share a worker
	// name and a start time, and the second then looks like a repeat. Two updates are too important to lose that way, and
	// always apply: the first run of a publish, and a higher final state (discarded < dead < complete).
	isFirstRun := p.Current && e.State == StateInactive && e.StepAt.IsZero()
	raisesFinalState := p.Current && state.rank() > e.State.rank()
	if u.Ran {
		isNew := e.recordAttempt(u.Attempt)
		if !isNew && !isFirstRun && !raisesFinalState {
			return
		}
	}
	// An earlier publish may block the ordering key. The record of the waiting current publish then shows that reason.
	if !p.Current {
		e.followBlocker(u)
	}
	switch {
	case p.Current && e.allowsTransition(u, state):
		e.applyTransition(u, now)
	case u.Ran || isDrop:
		kept := Report{Logs: u.Logs}
		if p.Current && e.Cancelled && e.State == StateDiscarded {
			// The job was cancelled before its start was recorded, and it can still succeed.
			// Keep its progress and result too, because the worker sends each only once.
			kept = u.Report
		}
		e.AddReport(kept, now)
		// A drop deletes the checkpoint that a crashed run has left in the state store. The record keeps it for an operator's retry.
		if isDrop && p.Current {
			e.storeCheckpoint(u)
		}
	}
}

// RemoveOutstanding records that the message of a revision has left the broker. Outstanding lists the cancelled
// revisions that are still there. It is part of the record, and separate from the store's stale index.
func (e *Edit) RemoveOutstanding(revision int64) {
	e.Outstanding = slices.DeleteFunc(e.Outstanding, func(r int64) bool { return r == revision })
	if len(e.Outstanding) == 0 && undated(e.CancelBelow) {
		// Both fields cancel all lower revisions: CancelBelow in the base layout, and Floor for pruned publishes.
		// An undated job's revision has no publish time, so a later job with this id would get the same one, and be
		// cancelled too. Reset both, now that the cancelled messages are gone.
		e.CancelBelow = 0
		e.Floor = 0
	}
}

// isSupersededBy reports whether the update's publish, which the record did not list, replaces the current one.
// A lower revision can do so too: a replay keeps its old publish time, and the publishers' clocks may differ.
func (e *Edit) isSupersededBy(u *Update, now time.Time) bool {
	switch {
	case u.isBelowFloor(e.Floor):
		return false
	case !e.Visible() || u.RefinedRevision() >= e.Revision:
		// RefinedRevision restores the fraction of a second to a revision that has only whole seconds.
		return true
	}
	// The revision is lower, so only the time can tell a new publish from a late report of an old one.
	isFreshPublish := u.IsPublish() && now.Sub(u.At) < publishReportDelay
	isAfterFinish := e.State.Finished() && !u.At.Before(e.FinishedAt)
	return isFreshPublish || isAfterFinish
}

// makeCurrent makes p the current publish and resets the record's state for it. The attempts and cancellations stay.
func (e *Edit) makeCurrent(p *Publish, u *Update) {
	if previous := e.Current(); previous != nil {
		previous.Current = false
	}
	p.Current = true
	// The record has two names for its process. Process is about to take this one, so PublishedAs keeps the other.
	if e.PublishedAs == u.Process {
		e.PublishedAs = e.Process
	}
	// If idempotency skips the new publish, it inherits this result.
	if e.Result != nil {
		e.EarlierResult = e.Result
	}
	// One API token must not read the result of a job that another has published.
	if u.Publisher != "" && u.Publisher != e.Publisher {
		e.EarlierResult = nil
	}
	e.Publisher = u.Publisher
	e.Address = u.Place.Address
	if !e.Visible() {
		e.Summary = Summary{ID: e.ID, CreatedAt: createdAt(u)}
	}
	earlier := e.Summary
	e.Summary = Summary{
		ID: e.ID, Seq: e.Seq, CreatedAt: e.CreatedAt, Attempts: e.Attempts,
		Process: u.Process, Type: errtext.CutEnd(u.Job.Type, MaxTypeBytes), State: StateInactive,
		Attempt: u.Job.Attempt - 1, MaxAttempts: u.Job.MaxAttempts,
	}
	e.Priority, _ = u.Job.Meta.Priority()
	e.Revision = u.Revision
	e.Step = 0
	e.StepAt = time.Time{}
	e.Removed = false
	e.Deleted = false
	e.Envelope = u.StoredEnvelope()
	e.HasPayload = u.HasPayload
	e.MetaOmitted = u.MetaOmitted
	e.RemoveOnComplete = RemovesOnComplete(u.Job)
	if u.Attempt.Outcome == "" && u.RunAt.After(u.At) {
		e.State = StateDelayed
		e.RunAt = u.RunAt
	}
	if BlocksKey(earlier.Reason) && e.State == StateInactive {
		// The new publish probably waits behind the earlier one, which blocks the key.
		e.Reason = earlier.Reason
	}
	e.emit(EventEnqueue, u.At)
}

// RemovesOnComplete reports whether meta.removeOnComplete is true. It also accepts the string "true", which publish --meta writes.
func RemovesOnComplete(job *core.Job) bool {
	return strings.Trim(string(job.Meta.Get("removeOnComplete")), `"`) == "true"
}

// createdAt returns the publish time in the revision, or the update's time if that is implausible.
// A foreign job may have no timestamp, and a publisher's clock may be ahead.
func createdAt(u *Update) time.Time {
	if published := time.UnixMicro(u.Revision); published.Year() >= 2000 && published.Before(u.At) {
		return published
	}
	return u.At
}

// recordAttempt adds a run to the history or updates it. It reports false if the history
// already has this version of the run, or a later one.
func (e *Edit) recordAttempt(a Attempt) bool {
	// Runs are reported out of order, and a redelivery repeats an attempt number. So the start and the worker identify a run.
	i, found := slices.BinarySearchFunc(e.Attempts, a, func(x, y Attempt) int {
		return cmp.Or(x.StartedAt.Compare(y.StartedAt), cmp.Compare(x.Worker, y.Worker))
	})
	switch {
	case !found:
		e.Attempts = slices.Insert(e.Attempts, i, a)
		e.Attempts = e.Attempts[max(len(e.Attempts)-maxAttempts, 0):]
	case e.Attempts[i].Version < a.Version:
		// The earlier version of the run is in the total already, and must not count twice.
		e.Worked -= e.Attempts[i].duration()
		e.Attempts[i] = a
	default:
		return false
	}
	e.Worked += a.duration()
	return true
}

// allowsTransition reports whether u may move the record to state.
//
// A final state replaces any unfinished state, and a final state of a lower rank. Other updates are ordered by their
// step, and then by the start of their run. For example, the failure of step 1 is ignored once step 2 has started.
func (e *Edit) allowsTransition(u *Update, state State) bool {
	switch {
	case state.Finished() || e.State.Finished():
		return state.rank() > e.State.rank()
	case !u.Ran && e.State == StateActive && u.Step == e.Step:
		// A duplicate delivery waits while the first one runs. The record stays active.
		return false
	}
	order := cmp.Or(cmp.Compare(u.Step, e.Step), u.At.Compare(e.StepAt))
	// The start, reports and outcome of one run all have the same step and time.
	continuesRun := order == 0 && u.Ran
	return order > 0 || continuesRun
}

// applyTransition applies the start, reports and outcome of an update that allowsTransition has accepted.
func (e *Edit) applyTransition(u *Update, now time.Time) {
	// The record takes the worker's name for the process. PublishedAs keeps the publisher's name, so that lookups by it still work.
	if e.Process != u.Process && (e.PublishedAs == "" || e.PublishedAs == u.Process) {
		e.PublishedAs = e.Process
	}
	e.Process = u.Process
	e.Address = u.Place.Address
	e.MaxAttempts = cmp.Or(u.MaxAttempts, u.Job.MaxAttempts)
	e.Step = u.Step
	e.StepAt = u.At
	e.markOpenAttemptsLost(u.At)
	if u.Ran {
		e.Promote(u.At) // The job can start before maintenance has ended its delay.
		e.State = StateActive
		e.Attempt = u.Attempt.Number
		e.Reason = ""
		if !e.StartedAt.Equal(u.At) {
			e.StartedAt = u.At
			e.emit(eventStart, u.At)
		}
	}
	e.AddReport(u.Report, now)
	if u.Attempt.Outcome == "" { // The run has not ended.
		return
	}
	e.storeCheckpoint(u)
	if !u.RunAt.IsZero() {
		e.RunAt = u.RunAt
	}
	if u.Failed {
		e.FailedAt = u.Attempt.FinishedAt
	}
	switch {
	case u.Waiting:
		// The worker keeps the job, but may not start it yet. The record shows the reason.
		e.Promote(u.At)
		e.State = StateInactive
		e.Reason = u.Reason
	case u.BlocksKey:
		e.blockKey(u)
	case u.WaitReason != "" && u.Ran:
		// Here and in the next case, a job that is due has returned to the broker to wait, for example for a limit.
		e.Conclude(core.OutcomeReleased, u.WaitReason, u.Attempt.Error, u.Attempt.FinishedAt)
	case u.WaitReason != "":
		// No handler has run, so the error of the last attempt stays.
		e.Conclude(core.OutcomeReleased, u.WaitReason, e.Error, u.Attempt.FinishedAt)
	case !u.Ran && u.Reason == jobrun.ReasonPostponed:
		// No handler has run here either. The update's error text says why the job waits, and becomes the reason.
		e.Conclude(u.Attempt.Outcome, u.Attempt.Error, e.Error, u.Attempt.FinishedAt)
	default:
		e.Conclude(u.Attempt.Outcome, u.Reason, u.Attempt.Error, u.Attempt.FinishedAt)
	}
}

// storeCheckpoint stores the envelope with the run's checkpoint, so that an operator's retry continues from there.
func (e *Edit) storeCheckpoint(u *Update) {
	if u.Checkpointed != nil {
		latest := u.Subject
		latest.Job = u.Checkpointed
		e.Envelope = latest.StoredEnvelope()
	}
}

// markOpenAttemptsLost marks the attempts without an outcome as lost, except the one that started at current.
// A later update of such an attempt replaces the mark.
func (e *Edit) markOpenAttemptsLost(current time.Time) {
	for i := range e.Attempts {
		if a := &e.Attempts[i]; a.Outcome == "" && !a.StartedAt.Equal(current) {
			a.Outcome = OutcomeLost
		}
	}
}

// AddReport stores progress, a result and log lines, whatever the state.
func (e *Edit) AddReport(r Report, now time.Time) {
	if r.Progress != nil {
		e.Progress = *r.Progress
		e.emit(eventProgress, now)
	}
	if r.Result != nil {
		e.Result = r.Result
	}
	if len(r.Logs) > 0 {
		e.Logs = append(e.Logs, r.Logs...)
		e.HasLogs = true
		e.emit(eventLog, now)
	}
}
