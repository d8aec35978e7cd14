package core

import (
	"fmt"
	"time"

	"github.com/goconsumer/consumer/internal/fault"
)

// prepare decodes the envelope and looks up the handler. It returns false if it decided the job
// instead, for example as malformed.
func (e *Engine) prepare(t *task) bool {
	d := t.d
	job, err := e.decode(d)
	if len(d.Body) > e.cfg.MaxSize {
		if t.job = job; job != nil { // the dead letter can be replayed
			e.assignStages(t)
		}
		e.decide(t, dead(ReasonTooLarge, fmt.Sprintf("body has %d bytes, max_size is %d", len(d.Body), e.cfg.MaxSize)))
		return false
	}
	if ferr := fault.At(fault.EngineDecoded); ferr != nil {
		e.decide(t, released())
		return false
	}
	if err != nil {
		e.decide(t, dead(ReasonMalformed, err.Error()))
		return false
	}
	t.job = job
	if d.Charged && d.Found.N == 0 || e.gate.takeFalseCrash(e.falseCrashOf(job, job.Meta.Crashes())) {
		uncountCrash(t)
		job = t.job
	}
	e.assignStages(t)
	if e.cfg.Binding.Priority == PriorityNone && job.Attempt <= 1 && job.Meta.Deferred() == 0 { // report once per job
		if p, set := job.Meta.Priority(); set && p != PriorityNormal {
			e.emitTask(EventPriorityIgnored, t, nil)
		}
	}
	t.handler, t.pattern = e.cfg.Handlers.Lookup(job.Type)
	if t.handler == nil {
		t.pattern = "other"
	}
	if e.decideBeforeRun(t) {
		return false
	}
	if t.handler == nil {
		e.decide(t, e.policy.Unregistered(job))
		return false
	}
	if e.batcher != nil {
		e.batcher.prepare(t)
	}
	return true
}

// decideBeforeRun decides a job that has expired or crashed too often, and reports whether it did.
func (e *Engine) decideBeforeRun(t *task) bool {
	decision, decided := e.policy.Before(t.job, time.Now())
	if !decided {
		return false
	}
	if decision.Reason == "expired" {
		e.emitTask(EventExpired, t, nil)
	}
	e.decide(t, decision)
	return true
}

// decode parses the body, applies defaults and copies in the counts that the driver keeps.
func (e *Engine) decode(d *Delivery) (*Job, error) {
	var job *Job
	var err error
	if e.cfg.DefaultJobType != "" {
		job, _, err = Wrap(d.Body, e.cfg.DefaultJobType)
	} else {
		job, err = e.cfg.Format.Decode(d.Body)
	}
	if err != nil {
		return nil, err
	}
	if job.ID == "" {
		job.ID = e.idOf(d)
	}
	if job.MaxAttempts == 0 {
		job.MaxAttempts = e.policy.MaxAttempts(job.Type)
	}
	if d.Attempt > 0 {
		job.Attempt = d.Attempt
	}
	if d.Deferred > 0 {
		job.Meta.setCount("deferred", d.Deferred)
	}
	if d.Crashes > 0 {
		job.Meta.setCount("crashes", d.Crashes)
	}
	return job, nil
}

// idOf returns the job ID for a delivery whose body has none.
func (e *Engine) idOf(d *Delivery) string {
	if d.ID != "" {
		return d.ID
	}
	if native, ok := d.Native.(Identifier); ok {
		return native.JobID()
	}
	return DeriveID(e.cfg.Binding.Queue, d.Body)
}
