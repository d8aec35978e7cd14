package tablestore

import (
	"time"

	"github.com/goconsumer/consumer/internal/state/table"
)

// This file runs the tasks that graph.go creates. A task is follow-up work for one step, such as starting it once it is ready.
//
// Each call of the store has a budget of work. It spends the budget in rounds. A round runs the tasks of one kind for all
// workflows together, so its round trips do not depend on the number of workflows. The tasks that are left at the end
// are stored as rows, from which any later call continues.
//
// Terms:
//   - Run is the key of a workflow, and Step is the index of a step in it.
//   - To release a step is to hand out its job for publishing.
//   - The parent of a step is the step that has added it. The added step is activated when its parent's job has ended.
//   - A rescan derives all tasks and counts of a workflow again from the states of its steps. restart begins one.
//   - A race is the task that starts a join which needs only the first success among several steps. Races run last.

// The costs that are charged to a budget. Starting a step costs 1.
const (
	// roundCost is the cost of the round trips of a round.
	roundCost      = 10
	activationCost = 1.5
)

// addTask queues a task in memory. If this call does not run it, saveTasks stores it for a later call.
func (w *openWorkflow) addTask(task taskRow) {
	task.Run = w.Run
	w.tasks = append(w.tasks, task)
}

// dropTasks deletes all tasks of the workflow. A rescan then derives them again from the steps' states.
func (w *openWorkflow) dropTasks() {
	if w.StoredTasks > 0 {
		taskRows.Clear(w.tx, table.Of(w.Run))
	}
	w.tasks = nil
	w.StoredTasks = 0
}

func (w *openWorkflow) saveTasks() {
	for _, task := range w.tasks {
		taskRows.Put(w.tx, task)
	}
	w.StoredTasks += len(w.tasks)
	w.tasks = nil
}

func (w *openWorkflow) hasWork() bool {
	return w.RescanStep > 0 || w.StoredTasks > 0 || len(w.tasks) > 0
}

// advanceAll runs the tasks of the open workflows until the budget is spent. If a workflow has tasks left, it is leased
// and listed in effects.More. The caller then continues with a call of Advance, which sets ownsWork. While the
// lease is set, other calls add tasks but run none, so that steps are released no faster than they are published.
func (c *change) advanceAll() {
	var working []*openWorkflow
	for _, w := range c.opened {
		mayWork := w.WorkLeasedUntil.IsZero() || w.ownsWork
		if w.State != deleting && mayWork {
			working = append(working, w)
			w.rescanWithinBudget()
		}
	}
	for c.budget > 0 && c.doRound(working) {
		for _, w := range working {
			if w.needsRescan {
				w.restart()
				w.rescanWithinBudget()
			}
		}
	}
	for _, w := range working {
		w.WorkLeasedUntil = time.Time{}
		if w.hasWork() {
			w.WorkLeasedUntil = c.now().Add(LeaseTime)
			w.ownsWork = false // The rest is for the next call.
			c.effects.More = append(c.effects.More, w.Run)
		}
	}
}

// doRound runs the tasks of one kind, and prefers the kinds that release steps. It reports false if there was no task.
func (c *change) doRound(working []*openWorkflow) bool {
	for _, kind := range []taskKind{taskStart, taskActivate, taskReport} {
		tasks := takeTasks(working, kind)
		if len(tasks) == 0 {
			continue
		}
		switch kind {
		case taskStart:
			c.startAll(tasks)
		case taskActivate:
			c.activateAll(tasks)
		case taskReport:
			c.reportAll(tasks)
		}
		return true
	}
	// Only races are left in memory. A race reads steps that other tasks may yet change, so the stored tasks run first.
	// Above maxDeferredRaces, a race is decided early: a bound on this call's work then counts for more than that order.
	// decideRaces(working, n) runs one race of each workflow that has more than n.
	return c.decideRaces(working, c.maxDeferredRaces) || c.loadTasks(working) || c.decideRaces(working, 0)
}

// takeTasks removes the tasks of one kind from the workflows and returns them. It leaves the races.
func takeTasks(working []*openWorkflow, kind taskKind) (taken []taskRow) {
	for _, w := range working {
		others := w.tasks[:0]
		for _, task := range w.tasks {
			if task.Kind == kind && !task.isRace() {
				taken = append(taken, task)
			} else {
				others = append(others, task)
			}
		}
		w.tasks = others
	}
	return taken
}

// requeueTasks returns tasks to the in-memory queues of their workflows.
func (c *change) requeueTasks(tasks ...taskRow) {
	for _, task := range tasks {
		c.workflows[task.Run].addTask(task)
	}
}

// loadTasks takes as many stored tasks as the budget may allow, and reports whether there were any.
func (c *change) loadTasks(working []*openWorkflow) bool {
	var ranges []table.Range
	room := int(c.budget) + 1
	for _, w := range working {
		// The tasks in memory are races from earlier loads. They spend no budget while they wait, so more loads follow.
		// Making each load larger by their number keeps the round trips few.
		room += len(w.tasks)
		n := min(w.StoredTasks, room)
		if n > 0 {
			ranges = append(ranges, table.Range{Equal: []any{w.Run}, Limit: n})
			w.StoredTasks -= n
			room -= n
		}
	}
	for _, tasks := range taskRows.ScanEach(c.tx, ranges...) {
		taskRows.Delete(c.tx, tasks...)
		c.requeueTasks(tasks...)
	}
	return len(ranges) > 0
}

// startAll releases or skips the ready steps that tasks name. It requeues the tasks that exceed the budget.
func (c *change) startAll(tasks []taskRow) {
	for _, task := range tasks {
		c.prefetchSteps(task.Run, task.Step, task.Step)
	}
	for i, task := range tasks {
		if c.budget <= 0 {
			c.requeueTasks(tasks[i:]...)
			return
		}
		c.budget--
		w := c.workflows[task.Run]
		w.evaluate(w.step(task.Step))
	}
}

// activateAll activates the steps that each task's step has added. Added steps cannot start until their parent's job has ended.
// task.After is the last step that the task has activated. A task that runs out of budget is requeued, and continues from there.
func (c *change) activateAll(tasks []taskRow) {
	// room is the number of activations that the budget allows. It is rounded up, so a small remainder still makes progress.
	room := int(c.budget/activationCost) + 1
	c.requeueTasks(tasks[min(len(tasks), room):]...)
	tasks = tasks[:min(len(tasks), room)]
	added := c.nextAdded(tasks, room)
	for i, task := range tasks {
		added[i] = added[i][:min(len(added[i]), room)]
		room -= len(added[i])
		c.prefetchSteps(task.Run, task.Step, task.Step)
		for _, index := range added[i] {
			c.prefetchSteps(task.Run, index, index)
		}
	}
	for i, task := range tasks {
		w := c.workflows[task.Run]
		parent := w.step(task.Step)
		for _, index := range added[i] {
			if c.budget <= 0 {
				break
			}
			c.budget -= activationCost
			w.activate(parent, w.step(index))
			task.After = index
		}
		if task.After < parent.LastAdded {
			w.addTask(task)
			continue
		}
		parent.Phase = phaseAwaiting // It now waits for its added steps to end.
		w.completeIfDone(parent)
	}
	c.budget -= roundCost
}

// nextAdded returns up to limit of the steps that each task has yet to activate.
// The store keeps added steps as ranges of indexes, one in each additionRow.
func (c *change) nextAdded(tasks []taskRow, limit int) [][]int {
	additions := make([][]additionRow, len(tasks))
	var ranges []table.Range
	var taskOfRange []int
	for i, task := range tasks {
		w := c.workflows[task.Run]
		if w.isNew() { // All its steps have just been added.
			additions[i] = []additionRow{{First: 1, Last: w.Steps}}
			continue
		}
		ranges = append(ranges, table.Range{Equal: []any{task.Run, task.Step}, After: task.After, Limit: limit})
		taskOfRange = append(taskOfRange, i)
	}
	for n, found := range additionRows.ScanEach(c.tx, ranges...) {
		additions[taskOfRange[n]] = found
	}
	added := make([][]int, len(tasks))
	for i, task := range tasks {
		for _, addition := range additions[i] {
			for index := max(addition.First, task.After+1); index <= addition.Last && len(added[i]) < limit; index++ {
				added[i] = append(added[i], index)
			}
		}
	}
	return added
}

// reportAll passes the outcome of each task's complete step to the steps that need it, and then to its parent.
func (c *change) reportAll(tasks []taskRow) {
	for _, task := range tasks {
		if task.Parent != noStep {
			c.prefetchSteps(task.Run, task.Parent, task.Parent)
		}
	}
	// notifyDependants updates the rows directly. So write the changed steps first, and afterwards drop the cached
	// copies of the waiting steps.
	c.putWaitingSteps()
	limit := max(int(c.budget)-roundCost, 1)
	result := c.sets.notifyDependants(tasks, limit)
	c.forgetWaitingSteps()
	for _, row := range inStepOrder(result.ready) {
		w := c.workflows[row.Run]
		w.nodes[row.Step] = &node{stepRow: row, stored: row}
		w.addTask(taskRow{Step: row.Step, Kind: taskStart})
	}
	for _, task := range tasks[:result.finished] {
		c.workflows[task.Run].reportToParent(task)
	}
	if result.finished < len(tasks) {
		tasks[result.finished].After = result.stoppedAt
		c.requeueTasks(tasks[result.finished:]...)
		// notifyDependants has reached its limit. Leave just enough budget to start the steps that became ready.
		c.budget = float64(len(result.ready))
		return
	}
	c.budget -= roundCost
}
