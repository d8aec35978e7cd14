package outcome

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"math"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/errtext"
	"github.com/goconsumer/consumer/internal/base/writeerr"
	"github.com/goconsumer/consumer/internal/engineapi/eventkind"
	"github.com/goconsumer/consumer/internal/feature/history"
	"github.com/goconsumer/consumer/internal/feature/workflow"
	"github.com/goconsumer/consumer/internal/state"
	"github.com/goconsumer/consumer/internal/state/writer"
)

const (
	writeInterval = 2 * time.Second

	// These limits bound the size of a report. Other types count as history.OtherType.
	maxTypes     = 50
	maxTextBytes = 200
)

// topic has the reports of all processes, so that one read finds every failure.
var topic = state.Topic{Kind: "outcomes", Name: "all"}

// report is the stored form of a reporter. Its times are on the clock of its host.
type report struct {
	At          time.Time         `json:"at"`
	Types       []*Failures       `json:"types"`
	Host        Host              `json:"host"`
	WriteErrors []writeerr.Series `json:"troubles,omitempty"`
	// Owner lets a program replace its stored report with its current one.
	Owner string `json:"owner"`
}

// reporter records the failures of one process, or without a process the write errors of the program. It
// writes only while some are not stored.
type reporter struct {
	feature *Feature
	stream  *writer.Stream
	process string
	owner   string
	// recordsUntil is the Unix time from which there are no records, which saves a success the lock.
	recordsUntil atomic.Int64
	// isRefused is set while the latest write has failed.
	isRefused atomic.Bool

	mu    sync.Mutex
	types map[string]*Failures
	// lastDeath saves searching the payload of each job when thousands die with one error.
	lastDeath struct{ pattern, cause string }
}

func newReporter(f *Feature, process string) *reporter {
	r := &reporter{feature: f, process: process, owner: state.NewOwner(), types: map[string]*Failures{}}
	r.stream = f.Stores.Writer().Stream(writer.Policy{Rest: writeInterval}, r.write)
	return r
}

// listen is a core.Listener.
func (r *reporter) listen(e *core.Event) {
	switch e.Kind {
	case eventkind.Finished:
		if e.Job != nil {
			r.followEnd(e)
			r.followYield(e)
			r.followStreaks(e)
			r.followUnhandled(e)
		}
		if e.Failed() {
			r.followFailure(e)
		}
	case eventkind.NoProgress:
		r.followProgress(e, e.Wait)
	case core.EventDataLost:
		r.feature.Stores.WriteErrors().Note(writeerr.Keep, r.process, writeerr.Mark(writeerr.Lost, e.Err))
	case eventkind.SettleError:
		// Any other cause keeps the process from being ready. So does a database of dead letters, which is not the broker.
		process := r.feature.Config().Process(r.process)
		if process != nil && process.DeadDatabase.URL == "" && writeerr.CauseOf(e.Err) == writeerr.DiskFull {
			r.feature.Stores.WriteErrors().Note(writeerr.Settle, r.process, e.Err)
		}
	}
}

func (r *reporter) followEnd(e *core.Event) {
	if e.Reason == reasonExpired {
		r.addExpiry(e.Job.Type)
	}
	if e.Time.Unix() >= r.recordsUntil.Load() {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	record := r.findRecord(e.Job.Type)
	if record == nil {
		return
	}
	r.endStall(record, e.Job.ID)
	if e.Outcome == core.OutcomeSuccess {
		r.addSuccess(record, e.Time)
	}
}

func (r *reporter) followFailure(e *core.Event) {
	if e.Job == nil {
		r.add(history.OtherType, e)
		return
	}
	// A schedule whose job has died has a problem of its own.
	isTick := e.Job.Meta.Get("schedule") != nil && e.Job.Meta.Get("scheduledAt") != nil
	if !isTick || e.Outcome != core.OutcomeDead {
		r.add(e.Job.Type, e)
	}
}

func (r *reporter) add(jobType string, e *core.Event) {
	failure := failureOf(e)
	r.mu.Lock()
	defer r.mu.Unlock()
	if e.Outcome == core.OutcomeDead {
		failure.Cause = r.causeOfDeath(failure)
		r.recordOf(jobType).addDeath(failure)
	} else {
		r.recordOf(jobType).addRetry(failure)
	}
	r.noteChange()
}

// noteChange has the report written. The caller holds mu.
func (r *reporter) noteChange() {
	r.recordsUntil.Store(math.MaxInt64)
	r.stream.Wake()
}

// causeOfDeath is causeOf. The caller holds mu.
func (r *reporter) causeOfDeath(failure Failure) string {
	pattern := errtext.Cause(failure.errText)
	if pattern != r.lastDeath.pattern {
		r.lastDeath.pattern = pattern
		r.lastDeath.cause = causeOf(failure.errText, failure.payload)
	}
	return r.lastDeath.cause
}

func failureOf(e *core.Event) Failure {
	failure := Failure{At: time.Now(), errText: e.ErrText, ranFor: e.Cost}
	if e.Outcome != core.OutcomeDead {
		failure.RetryAt = failure.At.Add(e.Delay)
	}
	if len(e.IDs) > 0 {
		failure.JobID = keptText(e.IDs[0])
	}
	if e.Job == nil {
		return failure
	}
	failure.JobID = keptText(e.Job.ID)
	failure.Attempt = e.Job.Attempt
	failure.replays = e.Job.Meta.Replayed()
	payload := e.HandlerPayload
	if payload == nil {
		payload = e.Job.Payload
	}
	failure.payload = bytes.Clone(payload[:min(len(payload), maxPayloadBytes)])
	if workflow.IsStepID(e.Job.ID) {
		failure.Workflow = keptText(e.Job.Meta.String("workflowId"))
	}
	return failure
}

// keptText copies an id, which may share its memory with a whole message. It drops a long one.
func keptText(text string) string {
	if len(text) > maxTextBytes {
		return ""
	}
	return strings.Clone(text)
}

// findRecord returns the record that counts a type, or nil. The caller holds mu.
func (r *reporter) findRecord(jobType string) *Failures {
	return cmp.Or(r.types[jobType], r.types[history.OtherType])
}

// recordOf returns the record of a type. The caller holds mu.
func (r *reporter) recordOf(jobType string) *Failures {
	record, known := r.types[jobType]
	if known {
		return record
	}
	if jobType != history.OtherType && (len(jobType) > maxTextBytes || !r.makeRoom()) {
		return r.recordOf(history.OtherType)
	}
	record = &Failures{Process: r.process, Type: strings.Clone(jobType)}
	r.types[record.Type] = record
	return record
}

// makeRoom reports whether another type fits. At the limit it drops a type that has had only single
// retries, so that the usual retries of many types cannot hide one that fails.
func (r *reporter) makeRoom() bool {
	if len(r.types) < maxTypes {
		return true
	}
	var oldest *Failures
	for _, record := range r.types {
		if !record.isMinor() || record.Type == history.OtherType {
			continue
		}
		if oldest == nil || record.undoneAt.Before(oldest.undoneAt) {
			oldest = record
		}
	}
	if oldest == nil {
		return false
	}
	delete(r.types, oldest.Type)
	// Thousands of types may each fail only once, so the remainder takes over the counts.
	oldest.expire(time.Now())
	sum := oldest.Total()
	if sum.undone() > 0 {
		others := r.recordOf(history.OtherType)
		others.undoneAt = time.Now()
		others.Retried = keepExamples(append(others.Retried, oldest.Retried...), latestFirst)
		tally := others.tallyAt(others.undoneAt)
		tally.Succeeded += sum.Succeeded
		tally.Retried += sum.Retried
		tally.Expired += sum.Expired
	}
	return true
}

func (r *reporter) write(ctx context.Context) error {
	next, lifetime := r.snapshot()
	store, _, err := r.feature.Stores.FleetStore()
	if errors.Is(err, errors.ErrUnsupported) { // Without fleet data there is no store to wait for.
		return nil
	}
	if err != nil {
		return err
	}
	for _, record := range next.Types {
		record.eachFailure(func(f *Failure) { f.Cause = causeOf(f.errText, f.payload) })
	}
	err = store.WriteReport(ctx, topic, r.owner, lifetime, next)
	r.isRefused.Store(err != nil)
	return err
}

// snapshot returns a copy of the records that have not expired, and the time for which it matters.
func (r *reporter) snapshot() (next report, lifetime time.Duration) {
	r.mu.Lock()
	defer r.mu.Unlock()
	next = report{At: time.Now(), Host: r.feature.hostOf(), Owner: r.owner}
	if r.process == "" {
		next.WriteErrors = r.feature.Stores.WriteErrors().Current()
	}
	for _, t := range next.WriteErrors {
		lifetime = max(lifetime, t.ExpiresAt().Sub(next.At))
	}
	for jobType, record := range r.types {
		until := record.expire(next.At)
		if until.IsZero() {
			delete(r.types, jobType)
			continue
		}
		next.Types = append(next.Types, record.clone())
		lifetime = max(lifetime, until.Sub(next.At))
	}
	r.recordsUntil.Store(next.At.Add(lifetime).Unix())
	return next, lifetime
}
