package outcome

import (
	"bytes"
	"context"
	"errors"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/errtext"
	"github.com/goconsumer/consumer/internal/base/wait"
	"github.com/goconsumer/consumer/internal/feature/history"
	"github.com/goconsumer/consumer/internal/feature/workflow"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/state"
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
	At    time.Time   `json:"at"`
	Types []*Failures `json:"types"`
}

// reporter records the failures of one process. Its loop runs only while some are not stored.
type reporter struct {
	service *host.Service
	loops   *wait.Loops
	process string
	owner   string
	// hasStreaks saves a success the lock.
	hasStreaks atomic.Bool

	mu      sync.Mutex
	types   map[string]*Failures
	changed bool // A failure has arrived since the last snapshot.
	running bool
	// lastDeath saves searching the payload of each job when thousands die with one error.
	lastDeath struct{ pattern, cause string }
}

func newReporter(s *host.Service, loops *wait.Loops, process string) *reporter {
	return &reporter{service: s, loops: loops, process: process, owner: state.NewOwner(), types: map[string]*Failures{}}
}

// listen is a core.Listener.
func (r *reporter) listen(e *core.Event) {
	if e.Kind == core.EventFinished && e.Job != nil {
		r.followStreaks(e)
	}
	if !e.Failed() {
		return
	}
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
	r.changed = true
	if !r.running {
		r.running = true
		r.loops.Start(r.run)
	}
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
		if !record.isMinor() {
			continue
		}
		if oldest == nil || record.retriedAt().Before(oldest.retriedAt()) {
			oldest = record
		}
	}
	if oldest == nil {
		return false
	}
	delete(r.types, oldest.Type)
	return true
}

// run writes at once, and then after each interval until the store has every failure.
func (r *reporter) run(ctx context.Context, closing <-chan struct{}) {
	for {
		err := r.write(ctx)
		select {
		case <-time.After(writeInterval):
		case <-closing:
			_ = r.write(ctx) // The store logs its outages.
			return
		}
		// Without fleet data there is no store to wait for.
		settled := err == nil || errors.Is(err, errors.ErrUnsupported)
		if settled && r.stopIfUnchanged() {
			return
		}
	}
}

func (r *reporter) stopIfUnchanged() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.running = r.changed
	return !r.running
}

func (r *reporter) write(ctx context.Context) error {
	next, lifetime := r.snapshot()
	store, _, err := r.service.FleetStore()
	if err != nil {
		return err
	}
	for _, record := range next.Types {
		record.eachFailure(func(f *Failure) { f.Cause = causeOf(f.errText, f.payload) })
	}
	return store.WriteReport(ctx, topic, r.owner, lifetime, next)
}

// snapshot returns a copy of the records that have not expired, and the time for which it matters.
func (r *reporter) snapshot() (next report, lifetime time.Duration) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.changed = false
	next.At = time.Now()
	for jobType, record := range r.types {
		until := record.expire(next.At)
		if until.IsZero() {
			delete(r.types, jobType)
			continue
		}
		next.Types = append(next.Types, record.clone())
		lifetime = max(lifetime, until.Sub(next.At))
	}
	r.hasStreaks.Store(slices.ContainsFunc(next.Types, func(f *Failures) bool { return len(f.Streaks) > 0 }))
	return next, lifetime
}
