package tablestore

import (
	"context"
	"time"

	"github.com/goconsumer/consumer/internal/feature/workflow/model"
	"github.com/goconsumer/consumer/internal/state"
)

const (
	// cleanupTime is from a timeout until running steps and cleanup steps are cancelled too.
	cleanupTime = time.Hour
	// deletionCost is the share of a budget that deleting a step takes.
	deletionCost = 3
	// edgeCost is that of deleting or counting an edge.
	edgeCost = 0.05
)

func (t *tables) Advance(ctx context.Context, runs []string) (model.Effects, error) {
	return t.change(state.WithExtraTime(ctx, edgesTime), func(c *change) {
		c.hasExtraTime = true
		c.lock(runs...)
		for _, run := range runs {
			w := c.open(run)
			if w != nil {
				w.ownsWork = true
			}
		}
		c.advanceAll()
	})
}

func (t *tables) Control(ctx context.Context, run string, cmd model.Command) (model.Effects, error) {
	// The id lets the store recognize a resent call.
	commandID := state.NewOwner()
	return t.change(ctx, func(c *change) {
		c.lock(run)
		w, why := c.open(run), model.RefusedMissing
		if w != nil {
			why = obey(w, cmd, commandID)
		}
		if why != "" {
			c.refuse(why, 0)
			return
		}
		w.CommandID = commandID
		c.advanceAll()
	})
}

// obey changes nothing if it refuses the command.
func obey(w *openWorkflow, cmd model.Command, commandID string) model.RefusalKind {
	switch {
	case w.CommandID == commandID:
		w.ownsWork = true
	case cmd.Action == model.ActionRetry || cmd.Action == model.ActionRepeat:
		return retry(w, cmd)
	case w.State == model.Cancelled:
		return ""
	case w.State != model.Running:
		return model.RefusalKind(w.State)
	case cmd.Action == model.ActionReassign:
		reassignSteps(w, cmd.From, cmd.To)
	case cmd.Action == model.ActionForce && w.StopLevel < stopAll:
		w.stop(stopAll, model.StoppedByCancel)
	case w.StopLevel == 0:
		w.stop(stopQueued, model.StoppedByCancel)
	}
	return ""
}

func retry(w *openWorkflow, cmd model.Command) model.RefusalKind {
	if cmd.From == "" {
		cmd.From = w.StalledProcess
		cmd.To = w.StalledProcess
	}
	// A failure that a fallback handles is not the FailedStep. A rescan may not have found that step yet.
	hasUnhandledFailure := w.Failed+w.Cancelled > 0 && w.FailedStep+w.RescanStep > 0
	hasFailed := w.StopLevel > 0 || hasUnhandledFailure
	level := withdrawCleanup
	switch {
	case w.State == model.Succeeded || (!hasFailed && cmd.From == ""):
		return model.RefusalKind(w.State)
	case cmd.Action == model.ActionRepeat && w.Running > 0:
		return model.RefusedStepsRunning
	case cmd.Action == model.ActionRepeat:
		level = repeatCleanup
	}
	if hasFailed {
		w.startTimeout()
		w.StoppedBy = ""
		w.StopLevel = 0
		w.Retrying = true
		w.ownsWork = true
		w.resume(level)
	}
	if cmd.From != "" {
		reassignSteps(w, cmd.From, cmd.To)
	}
	return ""
}

func reassignSteps(w *openWorkflow, from, to string) {
	if w.StalledProcess == from && from != to {
		w.setStalled("")
	}
	w.ReassignFrom = from
	w.ReassignTo = to
	w.ownsWork = true
	w.restart()
}

func (t *tables) Maintain(ctx context.Context, runs []string) (model.Effects, error) {
	return t.visit(ctx, runs, func(w *openWorkflow) {
		if !hasPassed(w.DueAt, w.now()) {
			return
		}
		if w.State != model.Running {
			deleteWorkflow(w)
			return
		}
		w.stop(min(w.StopLevel+1, stopAll), model.StoppedByTimeout)
		w.DueAt = w.now().Add(cleanupTime)
	})
}

func (t *tables) Remove(ctx context.Context, runs []string) (model.Effects, error) {
	return t.visit(ctx, runs, func(w *openWorkflow) {
		if w.State == model.Running {
			w.refuse(model.RefusalKind(model.Running), 0)
		} else {
			deleteWorkflow(w)
		}
	})
}

// visit applies a rule that may delete workflows, and takes over their abandoned work.
func (t *tables) visit(ctx context.Context, runs []string, rule func(*openWorkflow)) (model.Effects, error) {
	return t.change(ctx, func(c *change) {
		c.lock(runs...)
		deletable := int(c.budget/deletionCost) + 1
		for _, run := range runs {
			w := c.openAny(run)
			if w != nil && w.State != model.Running {
				n := min(w.Steps, deletable)
				c.prefetchSteps(run, w.Steps-n+1, w.Steps)
				c.prefetchSteps(run, 0, 0)
				deletable -= n
			}
		}
		for _, w := range c.opened {
			rule(w)
			w.ownsWork = w.ownsWork || hasPassed(w.WorkLeasedUntil, c.now())
		}
		c.advanceAll()
	})
}

// deleteWorkflow removes a workflow's steps within the budget, and then the workflow.
func deleteWorkflow(w *openWorkflow) {
	if w.State != deleting {
		w.State = deleting
		w.DueAt = w.now()
		w.CreatedAt = time.Time{}
		w.WorkLeasedUntil = time.Time{}
	}
	w.dropTasks()
	hasEdges := false
	for ; w.Steps > 0 && w.budget > 0; w.Steps-- {
		s := w.step(w.Steps)
		hasEdges = hasEdges || s.NeedCount > 0
		w.budget -= deletionCost + edgeCost*float64(s.NeedCount)
		deleteStep(w, s)
	}
	if hasEdges {
		w.sets.unlink(w.Run, w.Steps)
	}
	if w.Steps > 0 {
		w.effects.Deleting = append(w.effects.Deleting, w.Run)
		return
	}
	deleteStep(w, w.step(0))
	w.isDeleted = true
}

func deleteStep(w *openWorkflow, s *node) {
	w.dropUnpublished(s)
	delete(w.nodes, s.Step)
	stepRows.Delete(w.tx, s.stepRow)
	nameRows.Delete(w.tx, nameRow{Run: w.Run, Name: s.Name})
	additionRows.Delete(w.tx, additionRow{Run: w.Run, Parent: s.Parent, Last: s.Step}) // The step may be the last of an addition.
	if s.JobBytes > 0 {
		jobRows.Delete(w.tx, s.jobKey())
	}
	if s.ResultBytes > 0 {
		resultRows.Delete(w.tx, s.resultKey())
	}
}
