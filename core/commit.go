package core

import (
	"slices"

	"github.com/goconsumer/consumer/internal/wait"
)

// commit calls Stage.Commit for the decisions that it has not stored yet. It moves the tasks for
// which that fails to completer.held, and returns the others.
func (e *Engine) commit(batch []*task) []*task {
	var failed map[*task]error
	for i, s := range e.stages {
		if s.Commit == nil {
			continue
		}
		var tasks []*task
		for _, t := range batch {
			if t.staged && !t.committed && t.tickets[i].applies {
				tasks = append(tasks, t)
			}
		}
		if err := e.callCommit(i, tasks); err != nil {
			if failed == nil {
				failed = map[*task]error{}
			}
			for _, t := range tasks {
				failed[t] = err
			}
		}
	}
	return slices.DeleteFunc(batch, func(t *task) bool {
		switch err := failed[t]; {
		case !t.staged:
			return false
		case err == nil, t.isLost():
		case e.handlerCtx.Err() != nil: // the shutdown cannot wait any longer
			t.decision = released()
		default:
			e.completer.held = append(e.completer.held, t)
			e.exemptFromGate(t)
			e.setHealth(&e.health.committing, err)
			return true
		}
		t.committed = true
		return false
	})
}

func (e *Engine) callCommit(stage int, tasks []*task) error {
	if len(tasks) == 0 {
		return nil
	}
	ctx, cancel := wait.WithGrace(e.handlerCtx, completionGrace, completionTimeout)
	defer cancel()
	return e.callStage(stage, tasks, func(s *Stage, tickets []*Ticket) error { return s.Commit(ctx, tickets) })
}

// completeHeld tries the held tasks again.
func (e *Engine) completeHeld() {
	tasks := e.completer.held
	e.completer.held = nil
	if e.completeAll(tasks); len(e.completer.held) == 0 {
		e.setHealth(&e.health.committing, nil)
	}
}
