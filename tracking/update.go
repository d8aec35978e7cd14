package tracking

import (
	"cmp"
	"context"
	"encoding/json"
	"slices"
	"strings"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/shared/addressbook"
	"github.com/goconsumer/consumer/tracking/internal/storage"
)

// subject is the job that an update is about.
type subject struct {
	job         *core.Job // read only, and cut to the size limits
	hasPayload  bool
	metaOmitted bool
	process     string
	place       addressbook.Place
	publisher   string // see record.publisher
	step        int    // attempts plus deferrals
	identity
	isEvent    bool // it is a CloudEvent
	repeatable bool // it can be delivered again long after it has finished

	// runID identifies the run. It is 0 for a publish.
	runID int64
	// maxAttempts is the limit that the worker's retry policy gives the job.
	maxAttempts int
	redelivered bool
	// spared reports that an identical foreign job is dropped instead of this one.
	spared bool
}

// report is what a handler has reported since the last update.
type report struct {
	progress *JobProgress
	result   json.RawMessage
	logs     []storage.LogLine
}

// update is an observation by a publisher or a worker. Applying it twice has no effect.
type update struct {
	subject
	report
	// at is the time of the publish, of the handler's start, or of a decision that was made without a handler.
	at      time.Time
	ran     bool    // a handler started
	waiting bool    // its worker holds it in admission
	attempt Attempt // zero for a publish
	reason  string
	heldBy  string    // why the job was postponed although it is due
	failed  bool      // the run has failed, although the job keeps its attempt
	runAt   time.Time // end of the delay that follows
	// blocksKey reports that the later jobs of its ordering key wait for the job.
	blocksKey bool

	// checkpointed is the job with the checkpoint that its run has left. It is nil if that is unchanged.
	checkpointed *core.Job

	// handler is the context of the job's run. It is nil if no handler has started.
	handler context.Context

	size   int // bytes counted against the buffer
	queued bool
	// foundCancelled reports that the job is cancelled. The write sets it, and complete reads it afterwards.
	foundCancelled bool
	taken          bool // the writer has it, so it must not change
}

func (u *update) isPublish() bool { return !u.ran && u.attempt.Outcome == "" }

// state returns the state to which a worker's update leads.
func (u *update) state() State {
	state, _ := transition(u.attempt.Outcome)
	return state
}

// awaitsOutcome reports whether the update is of a short run that has ended. Its outcome follows soon, and
// one write can then store both.
func (u *update) awaitsOutcome(now time.Time) bool {
	return u.handler != nil && now.Sub(u.at) < mergeDelay && u.handler.Err() != nil
}

// apply merges an update into an entry. Updates arrive late, twice and out of order, so it first
// finds the publish that the update is about, or adds it. Only an update of the publish that the
// record shows can change the state. Any other adds at most an attempt and its log lines.
func (o *Options) apply(n *entry, u *update, now time.Time) {
	n = n.seenBy(&u.subject)
	e, p := n.find(u)
	isNew := p == nil
	// The record may have forgotten a cancelled publish. Its drop can take two updates, of which the first adds it again.
	isListedAsCancelled := p != nil && p.cancelled
	if u.state().Finished() && !isListedAsCancelled {
		n.noteForgottenGone(&u.subject)
	}
	if isNew {
		outlived := n.outlived(u)
		if outlived != nil {
			o.addLateAttempt(outlived, u, now)
			return
		}
		e = n.recordForNewPublish(u, now)
		p = o.addPublishOf(e, u, now)
	}
	if isNew || u.isPublish() {
		n.chooseOriginal(e, u)
	}
	if isNew {
		o.inheritCancellation(n, e, p, now)
	}
	// The unique key belongs to the process that the job was published to.
	if isNew && !u.isPublish() && !e.isCopy {
		e.adoptUniqueKey(p, u)
	}
	// The record lists only so many publishes. Its floor covers the cancelled ones that it has forgotten.
	u.foundCancelled = p.cancelled || u.below(e.floor)
	// A record without a list of publishes has no unique key, so the worker supplies it.
	namesUniqueKey := u.isPublish() || p.tag == unknownTag
	if namesUniqueKey && !p.cancelled {
		e.takeUniqueKey(p, u)
	}
	if u.isPublish() {
		e.notePublisher(p, u)
		o.reopenIfSentAgain(e, p, u, now)
	} else {
		o.applyRun(e, p, u, now)
	}
}

// addLateAttempt adds a run to the history of a record that has moved on since.
func (o *Options) addLateAttempt(e *edit, u *update, now time.Time) {
	if !u.ran || e.removed {
		return
	}
	isNew := e.recordAttempt(u.attempt)
	if isNew {
		o.touch(e, now)
	}
}

// recordForNewPublish returns the record that a publish joins when no record lists it.
func (n *entry) recordForNewPublish(u *update, now time.Time) *edit {
	dead := cmp.Or(n.whole, n).replayedFrom(u)
	switch {
	case dead != nil:
		return dead
	case u.isEvent:
		return n.recordForEvent(u, now)
	}
	return n.recordFor(u.process)
}

// addPublishOf lists the publish that an update is about. The record shows it if it is the latest.
func (o *Options) addPublishOf(e *edit, u *update, now time.Time) *publish {
	p := e.addPublish(u.identity)
	if e.supersededBy(u, now) {
		e.show(p, u)
	}
	p.runAt = u.runAt
	o.touch(e, now)
	return p
}

// notePublisher adds the publisher's name for the queue to a record that the worker has written first, under another name.
func (e *edit) notePublisher(p *publish, u *update) {
	if p.current && e.visible() && !e.belongsTo(u.process) {
		e.origin = u.process
		e.changed = true
	}
}

// applyRun merges a worker's update into its publish, and then into the record.
func (o *Options) applyRun(e *edit, p *publish, u *update, now time.Time) {
	// The base layout stores no identity, so the publish takes that of the worker's job.
	if p.tag == unknownTag {
		p.identity = u.identity
	}
	// This is read first, because follow may finish the publish.
	dropped := p.cancelled && !p.finished
	o.follow(p, u, u.state(), now)
	// A drop changes no state, but it corrects the address that a producer has assumed.
	if dropped && p.current && e.address != "" {
		e.address = u.place.Address
	}
	if u.state().Finished() {
		e.settleOutstanding(p.revision)
	}
	if !e.removed {
		e.mergeRun(p, u, dropped, now)
	}
	if p.current && u.ran {
		o.completeRepublish(e, now)
	}
	e.inheritResult(u, p.current)
	o.touch(e, now)
}

// mergeRun records the attempt in a worker's update of p, and then its state or only its log lines.
// dropped reports that p was cancelled and unfinished before the update.
func (e *edit) mergeRun(p *publish, u *update, dropped bool, now time.Time) {
	state := u.state()
	// A worker's report proves that the job was not lost after all.
	if p.current {
		e.reopenIfLost()
	}
	// Two runs with the same worker name and start time look like one, but a publish's first run and a final outcome count.
	begins := p.current && e.State == StateInactive && e.stepAt.IsZero()
	concludes := p.current && state.rank() > e.State.rank()
	if u.ran {
		isNew := e.recordAttempt(u.attempt)
		if !isNew && !begins && !concludes {
			return
		}
	}
	if !p.current {
		e.followBlocker(u)
	}
	switch {
	case p.current && e.accepts(u, state):
		e.advance(u, now)
	case u.ran || dropped:
		kept := report{logs: u.logs}
		if p.current && e.Cancelled && e.State == StateDiscarded {
			// The job was cancelled before its start was recorded. It can still succeed, and reports each value only once.
			kept = u.report
		}
		e.addReport(kept, now)
		// The drop deletes the checkpoint that a crash has left in the state store, and an operator may still retry the job.
		if dropped && p.current {
			e.keepCheckpoint(u)
		}
	}
}

// settleOutstanding notes that a revision has left the broker.
func (e *edit) settleOutstanding(revision int64) {
	e.outstanding = slices.DeleteFunc(e.outstanding, func(r int64) bool { return r == revision })
	if len(e.outstanding) == 0 && undated(e.cancelBelow) {
		// Later jobs with this id have the same revision, and must run.
		e.cancelBelow = 0
		e.floor = 0
	}
}

// supersededBy reports whether a publish that the record did not know is its latest. A lower
// revision can be: a replay keeps its old one, and the publishers' clocks may differ.
func (e *edit) supersededBy(u *update, now time.Time) bool {
	switch {
	case u.below(e.floor):
		return false
	case !e.visible() || u.refinedRevision() >= e.revision:
		return true
	}
	// The revision is lower, so only the time can tell a new publish from a late report of an old one.
	isFreshPublish := u.isPublish() && now.Sub(u.at) < storeTimeout
	followsTheEnd := e.State.Finished() && !u.at.Before(e.FinishedAt)
	return isFreshPublish || followsTheEnd
}

// show resets a record for a new publish. History and cancellations stay.
func (e *edit) show(p *publish, u *update) {
	if previous := e.current(); previous != nil {
		previous.current = false
	}
	p.current = true
	if e.origin == u.process {
		e.origin = e.Process
	}
	// If idempotency skips the new publish, it inherits this result.
	if e.Result != nil {
		e.earlierResult = e.Result
	}
	if u.publisher != "" && u.publisher != e.publisher { // A token must not inherit somebody else's result.
		e.earlierResult = nil
	}
	e.publisher = u.publisher
	e.address = u.place.Address
	if !e.visible() {
		e.Job = Job{ID: e.ID, CreatedAt: createdAt(u)}
	}
	earlier := e.Job
	e.Job = Job{
		ID: e.ID, Seq: e.Seq, CreatedAt: e.CreatedAt, Attempts: e.Attempts,
		Process: u.process, Type: core.CutText(u.job.Type, maxTypeBytes), State: StateInactive,
		Attempt: u.job.Attempt - 1, MaxAttempts: u.job.MaxAttempts,
	}
	e.Priority, _ = u.job.Meta.Priority()
	e.revision = u.revision
	e.step = 0
	e.stepAt = time.Time{}
	e.removed = false
	e.envelope = u.storedEnvelope()
	e.hasPayload = u.hasPayload
	e.metaOmitted = u.metaOmitted
	e.removeOnComplete = removesOnComplete(u.job)
	if u.attempt.Outcome == "" && u.runAt.After(u.at) {
		e.State = StateDelayed
		e.RunAt = u.runAt
	}
	if earlier.BlocksKey() && e.State == StateInactive { // See followBlocker.
		e.Reason = earlier.Reason
	}
	e.emit(EventEnqueue, u.at)
}

// removesOnComplete also accepts a string, which publish --meta writes.
func removesOnComplete(job *core.Job) bool {
	return strings.Trim(string(job.Meta.Get("removeOnComplete")), `"`) == "true"
}

// createdAt is the publish time in the revision, if that is plausible. A foreign job may have no timestamp,
// and a publisher's clock may be ahead.
func createdAt(u *update) time.Time {
	if published := time.UnixMicro(u.revision); published.Year() >= 2000 && published.Before(u.at) {
		return published
	}
	return u.at
}

// recordAttempt adds a run to the history or updates it. It reports false if the history
// already has this version of the run, or a later one.
func (e *edit) recordAttempt(a Attempt) bool {
	// Runs are reported out of order, and a redelivery repeats an attempt number. So the start and the worker identify a run.
	i, found := slices.BinarySearchFunc(e.Attempts, a, func(x, y Attempt) int {
		return cmp.Or(x.StartedAt.Compare(y.StartedAt), cmp.Compare(x.Worker, y.Worker))
	})
	switch {
	case !found:
		e.Attempts = slices.Insert(e.Attempts, i, a)
		e.Attempts = e.Attempts[max(len(e.Attempts)-maxAttempts, 0):]
	case e.Attempts[i].version < a.version:
		// The earlier version of the run is in the total already, and must not count twice.
		e.worked -= e.Attempts[i].Duration()
		e.Attempts[i] = a
	default:
		return false
	}
	e.worked += a.Duration()
	return true
}

// accepts reports whether u may move the record to state. Final states are ordered by their rank.
// Other updates are ordered by their step and then by the start of their run, so a late report of
// an earlier attempt cannot undo a later one.
func (e *edit) accepts(u *update, state State) bool {
	switch {
	case state.Finished() || e.State.Finished():
		return state.rank() > e.State.rank()
	case !u.ran && e.State == StateActive && u.step == e.step:
		// A second copy of the job waits, which must not hide the one that runs.
		return false
	}
	order := cmp.Or(cmp.Compare(u.step, e.step), u.at.Compare(e.stepAt))
	// The start, reports and outcome of one run all have the same step and time.
	continuesRun := order == 0 && u.ran
	return order > 0 || continuesRun
}

// advance applies the start, reports and outcome in an accepted update.
func (e *edit) advance(u *update, now time.Time) {
	// The record moves to the worker's name for the queue, and must still be found under the publisher's.
	if e.Process != u.process && (e.origin == "" || e.origin == u.process) {
		e.origin = e.Process
	}
	e.Process = u.process
	e.address = u.place.Address
	e.MaxAttempts = cmp.Or(u.maxAttempts, u.job.MaxAttempts)
	e.step = u.step
	e.stepAt = u.at
	e.closeLostAttempts(u.at)
	if u.ran {
		e.promote(u.at) // the worker was faster than maintenance
		e.State = StateActive
		e.Attempt = u.attempt.Number
		e.Reason = ""
		if !e.StartedAt.Equal(u.at) {
			e.StartedAt = u.at
			e.emit(EventStart, u.at)
		}
	}
	e.addReport(u.report, now)
	if u.attempt.Outcome == "" {
		return
	}
	e.keepCheckpoint(u)
	if !u.runAt.IsZero() {
		e.RunAt = u.runAt
	}
	if u.failed {
		e.FailedAt = u.attempt.FinishedAt
	}
	switch {
	case u.waiting:
		e.promote(u.at)
		e.State = StateInactive
		e.Reason = u.reason
	case u.blocksKey:
		e.blockKey(u)
	case u.heldBy != "" && u.ran:
		e.conclude(core.OutcomeReleased, u.heldBy, u.attempt.Error, u.attempt.FinishedAt)
		// No handler has run in the next two cases, so the error of the last attempt stays.
	case u.heldBy != "":
		e.conclude(core.OutcomeReleased, u.heldBy, e.Error, u.attempt.FinishedAt)
	case !u.ran && u.reason == core.ReasonPostponed: // its text says why it waits
		e.conclude(u.attempt.Outcome, u.attempt.Error, e.Error, u.attempt.FinishedAt)
	default:
		e.conclude(u.attempt.Outcome, u.reason, u.attempt.Error, u.attempt.FinishedAt)
	}
}

// keepCheckpoint stores the envelope with the run's checkpoint, so that an operator's retry continues from there.
func (e *edit) keepCheckpoint(u *update) {
	if u.checkpointed != nil {
		latest := u.subject
		latest.job = u.checkpointed
		e.envelope = latest.storedEnvelope()
	}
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
		e.logs = append(e.logs, r.logs...)
		e.hasLogs = true
		e.emit(EventLog, now)
	}
}
