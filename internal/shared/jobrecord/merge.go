package jobrecord

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/goconsumer/consumer/core"
)

// Apply merges an update into an entry. Updates arrive late, twice and out of order, so it first
// finds the publish that the update is about, or adds it. Only an update of the publish that the
// record shows can change the state. Any other adds at most an attempt and its log lines.
func (r *Rules) Apply(n *Entry, u *Update, now time.Time) {
	u.Created = n.Empty()
	if u.Status == PublishRefused {
		n.deleteRefused(u, now)
		return
	}
	if u.Status == PublishPending && !u.Created {
		return
	}
	n = n.SeenBy(&u.Subject)
	e, p := n.Find(u)
	isNew := p == nil
	// The record may have forgotten a cancelled publish. Its drop can take two updates, of which the first adds it again.
	isListedAsCancelled := p != nil && p.Cancelled
	if u.state().Finished() && !isListedAsCancelled {
		n.NoteForgottenGone(&u.Subject)
	}
	if isNew {
		outlived := n.outlived(u)
		if outlived != nil {
			r.addLateAttempt(outlived, u, now)
			return
		}
		e = n.recordForNewPublish(u, now)
		p = r.addPublishOf(e, u, now)
	}
	if isNew || u.IsPublish() {
		n.chooseOriginal(e, u)
	}
	if isNew {
		r.inheritCancellation(n, e, p, now)
	}
	// The unique key belongs to the process that the job was published to.
	if isNew && !u.IsPublish() && !e.IsCopy {
		e.adoptUniqueKey(p, u)
	}
	// The record lists only so many publishes. Its floor covers the cancelled ones that it has forgotten.
	u.FoundCancelled = p.Cancelled || u.below(e.Floor)
	// A record without a list of publishes has no unique key, so the worker supplies it.
	namesUniqueKey := u.IsPublish() || p.Tag == UnknownTag
	if namesUniqueKey && !p.Cancelled {
		e.takeUniqueKey(p, u)
	}
	if u.IsPublish() {
		e.notePublisher(p, u)
		r.reopenIfSentAgain(e, p, u, now)
	} else {
		r.applyRun(e, p, u, now)
	}
}

// deleteRefused keeps a record that anyone has changed since: the broker may have stored the job, and lost only its reply.
func (n *Entry) deleteRefused(u *Update, now time.Time) {
	e, p := n.Find(u)
	if p != nil && p.Live() && len(e.Publishes) == 1 && e.Visible() && e.Step == 0 && !n.IsLocked(now) {
		e.Remove(now)
		e.Changed = true
		e.Deleted = true
	}
}

// addLateAttempt adds a run to the history of a record that has moved on since.
func (r *Rules) addLateAttempt(e *Edit, u *Update, now time.Time) {
	if !u.Ran || e.Removed {
		return
	}
	isNew := e.recordAttempt(u.Attempt)
	if isNew {
		r.Touch(e, now)
	}
}

// recordForNewPublish returns the record that a publish joins when no record lists it.
func (n *Entry) recordForNewPublish(u *Update, now time.Time) *Edit {
	dead := cmp.Or(n.whole, n).replayedFrom(u)
	switch {
	case dead != nil:
		return dead
	case u.IsEvent:
		return n.recordForEvent(u, now)
	}
	return n.recordFor(u.Process)
}

// addPublishOf lists the publish that an update is about. The record shows it if it is the latest.
func (r *Rules) addPublishOf(e *Edit, u *Update, now time.Time) *Publish {
	p := e.addPublish(u.Identity)
	if e.supersededBy(u, now) {
		e.show(p, u)
	}
	p.RunAt = u.RunAt
	r.Touch(e, now)
	return p
}

// notePublisher adds the publisher's name for the queue to a record that the worker has written first, under another name.
func (e *Edit) notePublisher(p *Publish, u *Update) {
	if p.Current && e.Visible() && !e.BelongsTo(u.Process) {
		e.PublishedAs = u.Process
		e.Changed = true
	}
}

// applyRun merges a worker's update into its publish, and then into the record.
func (r *Rules) applyRun(e *Edit, p *Publish, u *Update, now time.Time) {
	// The base layout stores no identity, so the publish takes that of the worker's job.
	if p.Tag == UnknownTag {
		p.Identity = u.Identity
	}
	// This is read first, because follow may finish the publish.
	dropped := p.Cancelled && !p.Finished
	r.follow(p, u, u.state(), now)
	// A drop changes no state, but it corrects the address that a producer has assumed.
	if dropped && p.Current && e.Address != "" {
		e.Address = u.Place.Address
	}
	if u.state().Finished() {
		e.SettleOutstanding(p.Revision)
	}
	if !e.Removed {
		e.mergeRun(p, u, dropped, now)
	}
	if p.Current && u.Ran {
		r.CompleteRepublish(e, now)
	}
	e.inheritResult(u, p.Current)
	r.Touch(e, now)
}

// mergeRun records the attempt in a worker's update of p, and then its state or only its log lines.
// dropped reports that p was cancelled and unfinished before the update.
func (e *Edit) mergeRun(p *Publish, u *Update, dropped bool, now time.Time) {
	state := u.state()
	// A worker's report proves that the job was not lost after all.
	if p.Current {
		e.ReopenIfLost()
	}
	// Two runs with the same worker name and start time look like one, but a publish's first run and a final outcome count.
	begins := p.Current && e.State == StateInactive && e.StepAt.IsZero()
	concludes := p.Current && state.rank() > e.State.rank()
	if u.Ran {
		isNew := e.recordAttempt(u.Attempt)
		if !isNew && !begins && !concludes {
			return
		}
	}
	if !p.Current {
		e.followBlocker(u)
	}
	switch {
	case p.Current && e.accepts(u, state):
		e.advance(u, now)
	case u.Ran || dropped:
		kept := Report{Logs: u.Logs}
		if p.Current && e.Cancelled && e.State == StateDiscarded {
			// The job was cancelled before its start was recorded. It can still succeed, and reports each value only once.
			kept = u.Report
		}
		e.AddReport(kept, now)
		// The drop deletes the checkpoint that a crash has left in the state store, and an operator may still retry the job.
		if dropped && p.Current {
			e.keepCheckpoint(u)
		}
	}
}

// SettleOutstanding notes that a revision has left the broker.
func (e *Edit) SettleOutstanding(revision int64) {
	e.Outstanding = slices.DeleteFunc(e.Outstanding, func(r int64) bool { return r == revision })
	if len(e.Outstanding) == 0 && undated(e.CancelBelow) {
		// Later jobs with this id have the same revision, and must run.
		e.CancelBelow = 0
		e.Floor = 0
	}
}

// supersededBy reports whether a publish that the record did not know is its latest. A lower
// revision can be: a replay keeps its old one, and the publishers' clocks may differ.
func (e *Edit) supersededBy(u *Update, now time.Time) bool {
	switch {
	case u.below(e.Floor):
		return false
	case !e.Visible() || u.RefinedRevision() >= e.Revision:
		return true
	}
	// The revision is lower, so only the time can tell a new publish from a late report of an old one.
	isFreshPublish := u.IsPublish() && now.Sub(u.At) < freshPublish
	followsTheEnd := e.State.Finished() && !u.At.Before(e.FinishedAt)
	return isFreshPublish || followsTheEnd
}

// show resets a record for a new publish. History and cancellations stay.
func (e *Edit) show(p *Publish, u *Update) {
	if previous := e.Current(); previous != nil {
		previous.Current = false
	}
	p.Current = true
	if e.PublishedAs == u.Process {
		e.PublishedAs = e.Process
	}
	// If idempotency skips the new publish, it inherits this result.
	if e.Result != nil {
		e.EarlierResult = e.Result
	}
	if u.Publisher != "" && u.Publisher != e.Publisher { // A token must not inherit somebody else's result.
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
		Process: u.Process, Type: core.CutText(u.Job.Type, MaxTypeBytes), State: StateInactive,
		Attempt: u.Job.Attempt - 1, MaxAttempts: u.Job.MaxAttempts,
	}
	e.Priority, _ = u.Job.Meta.Priority()
	e.Revision = u.Revision
	e.Step = 0
	e.StepAt = time.Time{}
	e.Removed = false
	e.Envelope = u.StoredEnvelope()
	e.HasPayload = u.HasPayload
	e.MetaOmitted = u.MetaOmitted
	e.RemoveOnComplete = RemovesOnComplete(u.Job)
	if u.Attempt.Outcome == "" && u.RunAt.After(u.At) {
		e.State = StateDelayed
		e.RunAt = u.RunAt
	}
	if BlocksKey(earlier.Reason) && e.State == StateInactive { // See followBlocker.
		e.Reason = earlier.Reason
	}
	e.emit(EventEnqueue, u.At)
}

// RemovesOnComplete also accepts a string, which publish --meta writes.
func RemovesOnComplete(job *core.Job) bool {
	return strings.Trim(string(job.Meta.Get("removeOnComplete")), `"`) == "true"
}

// createdAt is the publish time in the revision, if that is plausible. A foreign job may have no timestamp,
// and a publisher's clock may be ahead.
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

// accepts reports whether u may move the record to state. Final states are ordered by their rank.
// Other updates are ordered by their step and then by the start of their run, so a late report of
// an earlier attempt cannot undo a later one.
func (e *Edit) accepts(u *Update, state State) bool {
	switch {
	case state.Finished() || e.State.Finished():
		return state.rank() > e.State.rank()
	case !u.Ran && e.State == StateActive && u.Step == e.Step:
		// A second copy of the job waits, which must not hide the one that runs.
		return false
	}
	order := cmp.Or(cmp.Compare(u.Step, e.Step), u.At.Compare(e.StepAt))
	// The start, reports and outcome of one run all have the same step and time.
	continuesRun := order == 0 && u.Ran
	return order > 0 || continuesRun
}

// advance applies the start, reports and outcome in an accepted update.
func (e *Edit) advance(u *Update, now time.Time) {
	// The record moves to the worker's name for the queue, and must still be found under the publisher's.
	if e.Process != u.Process && (e.PublishedAs == "" || e.PublishedAs == u.Process) {
		e.PublishedAs = e.Process
	}
	e.Process = u.Process
	e.Address = u.Place.Address
	e.MaxAttempts = cmp.Or(u.MaxAttempts, u.Job.MaxAttempts)
	e.Step = u.Step
	e.StepAt = u.At
	e.closeLostAttempts(u.At)
	if u.Ran {
		e.Promote(u.At) // the worker was faster than maintenance
		e.State = StateActive
		e.Attempt = u.Attempt.Number
		e.Reason = ""
		if !e.StartedAt.Equal(u.At) {
			e.StartedAt = u.At
			e.emit(eventStart, u.At)
		}
	}
	e.AddReport(u.Report, now)
	if u.Attempt.Outcome == "" {
		return
	}
	e.keepCheckpoint(u)
	if !u.RunAt.IsZero() {
		e.RunAt = u.RunAt
	}
	if u.Failed {
		e.FailedAt = u.Attempt.FinishedAt
	}
	switch {
	case u.Waiting:
		e.Promote(u.At)
		e.State = StateInactive
		e.Reason = u.Reason
	case u.BlocksKey:
		e.blockKey(u)
	case u.HeldBy != "" && u.Ran:
		e.Conclude(core.OutcomeReleased, u.HeldBy, u.Attempt.Error, u.Attempt.FinishedAt)
		// No handler has run in the next two cases, so the error of the last attempt stays.
	case u.HeldBy != "":
		e.Conclude(core.OutcomeReleased, u.HeldBy, e.Error, u.Attempt.FinishedAt)
	case !u.Ran && u.Reason == core.ReasonPostponed: // its text says why it waits
		e.Conclude(u.Attempt.Outcome, u.Attempt.Error, e.Error, u.Attempt.FinishedAt)
	default:
		e.Conclude(u.Attempt.Outcome, u.Reason, u.Attempt.Error, u.Attempt.FinishedAt)
	}
}

// keepCheckpoint stores the envelope with the run's checkpoint, so that an operator's retry continues from there.
func (e *Edit) keepCheckpoint(u *Update) {
	if u.Checkpointed != nil {
		latest := u.Subject
		latest.Job = u.Checkpointed
		e.Envelope = latest.StoredEnvelope()
	}
}

// closeLostAttempts marks open runs as lost, except the one that started at current. A
// later update from such a run corrects this.
func (e *Edit) closeLostAttempts(current time.Time) {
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
