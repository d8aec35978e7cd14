package core

// health holds the inputs of Engine.Status. It is guarded by the engine's mu.
type health struct {
	source     Status // last reported by the source
	receiving  error  // the last Receive failed
	settling   error  // no settlement succeeds
	admitting  error  // the last admission failed
	committing error  // a stage cannot store outcomes
	pool       error  // a Pool cannot run jobs
	last       Status // last emitted in an EventStatus
}

// Status returns the engine's health. It is ready when the source is subscribed and fetching or
// paused, and jobs can be started and settled.
func (e *Engine) Status() Status {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.statusLocked()
}

func (e *Engine) statusLocked() Status {
	h := &e.health
	notReady := func(reason string) Status { return Status{Reason: reason, Paused: e.pausedLocked()} }
	switch {
	case e.failure != nil:
		return notReady(e.failure.Error())
	case e.source == nil:
		return notReady("not subscribed yet to " + e.cfg.Binding.Queue)
	case e.stopping && !e.windingDown:
		return notReady("stopping")
	case h.settling != nil:
		return notReady("cannot settle jobs on " + e.cfg.Binding.Queue + ": " + h.settling.Error())
	case h.receiving != nil:
		return notReady("cannot fetch from " + e.cfg.Binding.Queue + ": " + h.receiving.Error())
	case h.admitting != nil:
		return notReady("jobs cannot start: " + h.admitting.Error())
	case h.committing != nil:
		return notReady("jobs cannot finish: " + h.committing.Error())
	case h.pool != nil:
		return notReady(h.pool.Error())
	case !h.source.Ready:
		return notReady(h.source.Reason)
	}
	return Status{Ready: true, Paused: e.pausedLocked()}
}

// pausedLocked reports whether the engine is paused, locally or at the broker.
func (e *Engine) pausedLocked() bool { return e.paused || e.health.source.Paused }

// haltedLocked reports whether the engine must not fetch for now.
func (e *Engine) haltedLocked() bool { return e.pausedLocked() || e.health.pool != nil }

func (e *Engine) setReceiving(err error) { e.setHealth(&e.health.receiving, err) }

func (e *Engine) setAdmitting(err error) { e.setHealth(&e.health.admitting, err) }

// setSettling records whether settlements succeed. One success is enough.
func (e *Engine) setSettling(err error, someSettled bool) {
	if someSettled {
		err = nil
	}
	e.setHealth(&e.health.settling, err)
}

func (e *Engine) setHealth(field *error, err error) {
	e.mu.Lock()
	changed := (err == nil) != (*field == nil)
	*field = err
	e.mu.Unlock()
	if changed {
		e.refreshStatus()
	}
}

// refreshStatus emits EventStatus if the status has changed.
func (e *Engine) refreshStatus() {
	e.mu.Lock()
	if e.source == nil { // Run emits the first status once the source is open
		e.mu.Unlock()
		return
	}
	now := e.statusLocked()
	changed := now != e.health.last
	e.health.last = now
	e.mu.Unlock()
	if changed {
		e.emit(&Event{Kind: EventStatus, Status: now})
	}
}
