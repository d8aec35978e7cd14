package track

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/recordstore"
	"github.com/goconsumer/consumer/internal/shared/jobrecord"
	"github.com/goconsumer/consumer/tracking"
)

// Removal is the removal of some jobs that can no longer start. Until Finish, their records keep their
// states and contents, so the filter that has selected them finds them again after an interruption.
// Meanwhile the caller deletes their copies outside the tracking store. It is not safe for concurrent use.
type Removal struct {
	actions *Actions
	// refs and errs have an element for each job. A job with an error takes no further part.
	refs []Ref
	errs []error
	// markers has the cancellations of each job id, and met the ids for which Covers has seen a message.
	markers map[string]*jobrecord.Marker
	met     map[string]bool
	// queued is the result of Queued.
	queued map[string]time.Time
	// started has the record keys of EachStarted.
	started []string
	failed  recordstore.IDSet
}

// RefOf selects one job for BeginRemoval. It waits a moment for a job that a worker has yet to record.
func (a *Actions) RefOf(ctx context.Context, id string) (Ref, error) {
	e, err := a.change(ctx, id, anyRecord, func(*jobrecord.Edit, time.Time) error { return nil })
	if err != nil {
		return Ref{}, err
	}
	ref := refOf(&e.Record, false)
	ref.forAll = e.CancelScope.ForAll
	return ref, nil
}

// BeginRemoval cancels the unfinished publishes of selected jobs, and frees their unique keys. It refuses a
// job that has become a dead letter since, because the caller has not deleted that.
func (a *Actions) BeginRemoval(ctx context.Context, refs []Ref) (*Removal, error) {
	r := &Removal{actions: a, markers: map[string]*jobrecord.Marker{}, met: map[string]bool{}, queued: map[string]time.Time{}, failed: recordstore.IDSet{}}
	for part := range slices.Chunk(refs, selectBatch) {
		edits, errs, err := a.editAll(ctx, part, a.retract)
		if err != nil {
			return nil, err
		}
		for i, e := range edits {
			r.add(part[i], e, errs[i])
		}
		err = a.release(ctx, edits, errs)
		if err != nil {
			return nil, err
		}
	}
	return r, nil
}

// retract is beginCancel that changes nothing which a filter compares.
func (a *Actions) retract(e *jobrecord.Edit, ref Ref, now time.Time) error {
	if e.State == jobrecord.StateDead && ref.State != tracking.StateDead {
		return wrongState(&e.Record)
	}
	err := checkUnlocked(e, now)
	if err != nil || !e.Unfinished() {
		return err
	}
	a.rules.CancelPublishes(e, now)
	e.Cancelled = e.Cancelled || !e.State.Finished()
	e.Changed = true
	return nil
}

// add takes a copy of a retracted record, and makes it look cancelled for those who are told of it.
func (r *Removal) add(ref Ref, e *jobrecord.Edit, refusal error) {
	// A worker that drops the job changes its state, which must not stop the removal.
	ref.byState = false
	r.refs = append(r.refs, ref)
	r.errs = append(r.errs, refusal)
	if refusal != nil {
		return
	}
	if e.Error != "" || len(e.Attempts) > 1 || slices.ContainsFunc(e.Attempts, mayFail) {
		r.failed[ref.ID] = true
	}
	if !e.StartedAt.IsZero() {
		r.started = append(r.started, ref.key)
	}
	for _, p := range e.Publishes {
		if !p.Stale() {
			continue
		}
		// These strings would keep the whole stored record in memory.
		p.Queue = strings.Clone(p.Queue)
		p.UniqueKey = ""
		p.UniqueIn = ""
		m := cmp.Or(r.markers[ref.ID], &jobrecord.Marker{Floor: e.Floor})
		m.Cancelled = append(m.Cancelled, p)
		r.markers[ref.ID] = m
		r.queued[ref.Process] = jobrecord.Later(r.queued[ref.Process], p.RunAt)
	}
	e.MarkCancelled(time.Now())
	// A notice of the cancellation has the payload, so its record must not stay.
	e.RemoveOnComplete = true
}

func mayFail(a jobrecord.Attempt) bool { return a.Outcome != core.OutcomeSuccess }

// Queued returns the processes whose queues may have messages of the jobs, each with the latest due time.
func (r *Removal) Queued() map[string]time.Time { return r.queued }

// Covers reports whether a message in the queue of a process is one of the jobs. A later publish of its id is not.
func (r *Removal) Covers(process string, job *core.Job) bool {
	m := r.markers[job.ID]
	if m == nil {
		return false
	}
	s := r.actions.recorder.undelivered(process, job)
	// This also recognises a foreign job that a worker holds.
	s.Redelivered = true
	covers, _ := m.Cancels(&s)
	if covers {
		r.met[strings.Clone(job.ID)] = true
	}
	return covers
}

// EachStarted visits the jobs that have started, in bounded batches. Other stores
// may have their checkpoints or errors.
func (r *Removal) EachStarted(ctx context.Context, visit func([]tracking.Job) error) error {
	for keys := range slices.Chunk(r.started, loadBatch(&r.actions.options)) {
		records, err := r.actions.store.loadKeys(ctx, keys)
		if err != nil {
			return err
		}
		var jobs []tracking.Job
		for _, loaded := range records {
			jobs = append(jobs, jobOf(loaded))
		}
		err = visit(jobs)
		if err != nil {
			return err
		}
	}
	return nil
}

// Finish erases the records, their logs, and the errors in their events. cleared names the processes whose
// queues no longer have a message that Covers accepts. It returns one error per job, and the error of a store.
func (r *Removal) Finish(ctx context.Context, cleared ...string) ([]error, error) {
	err := r.actions.store.eraseErrors(ctx, r.failed)
	var positions []int
	for i, refusal := range r.errs {
		if refusal == nil {
			positions = append(positions, i)
		}
	}
	for part := range slices.Chunk(positions, selectBatch) {
		errs := slices.Repeat([]error{err}, len(part))
		if err == nil {
			errs, err = r.eraseRecords(ctx, part, cleared)
		}
		for i, position := range part {
			// A job can have removed itself on completion meanwhile.
			if !errors.Is(errs[i], tracking.ErrNotFound) {
				r.errs[position] = errs[i]
			}
		}
	}
	return r.errs, err
}

func (r *Removal) eraseRecords(ctx context.Context, positions []int, cleared []string) ([]error, error) {
	refs := make([]Ref, len(positions))
	for i, position := range positions {
		refs[i] = r.refs[position]
		// The record may show a later publish by now, and must still learn which messages are gone.
		refs[i].anyPublish = true
	}
	_, errs, err := r.actions.changeAll(ctx, refs, func(e *jobrecord.Edit, ref Ref, now time.Time) error {
		if slices.Contains(cleared, ref.Process) {
			r.noteGone(e)
		}
		if ref.isSupersededIn(e) {
			return publishedAgain(ref.ID)
		}
		e.MarkCancelled(now)
		e.Erase(now)
		return nil
	})
	return errs, err
}

// noteGone keeps the erased messages from being subtracted from the size of their queue. Their
// cancellations stay, because an outbox or a failover can bring a message back.
func (r *Removal) noteGone(e *jobrecord.Edit) {
	m := r.markers[e.ID]
	if m == nil {
		return
	}
	for i := range e.Publishes {
		p := &e.Publishes[i]
		isCovered := slices.ContainsFunc(m.Cancelled, func(own jobrecord.Publish) bool { return own.Matches(&p.Identity) })
		// This ends the cancellation of a foreign job, so its message must have been seen.
		isGone := !p.Foreign || r.met[e.ID]
		if p.Stale() && isCovered && isGone {
			p.Finished = true
			e.Changed = true
			e.RemoveOutstanding(p.Revision)
		}
	}
}
