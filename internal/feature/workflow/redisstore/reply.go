package redisstore

import (
	"slices"
	"time"

	"github.com/goconsumer/consumer/internal/feature/workflow/model"
)

// A script returns a flat list of strings, which is a sequence of rows. A row starts with its kind, and its values follow.
// Unused values are empty. The comment of each kind below names its values.

// rowWidth is the number of strings in a row, except in the reply of lua/unpublished.lua.
const rowWidth = 4

// The kinds of rows from the scripts that change a workflow. Any other kind is a model.NoticeKind.
const (
	rowReleased    = "step"       // entry, process, job: a step that the caller must publish
	rowWithdrawn   = "withdrawn"  // entry: a job that will not run
	rowMoreWork    = "more"       // run: the caller must continue its work
	rowRefused     = "refused"    // reason, position in the call, ended attempt
	rowStepsBefore = "base"       // the number of steps before an addition
	rowReassigned  = "reassigned" // run: one of its steps has another process now
	rowDeleting    = "deleting"   // run: it is not deleted completely
	rowReconciling = "auditing"   // no values: the round of reconciliation continues

	// These describe the step of the latest rowReleased.
	rowConditional   = "conditional" // no values: it is an always or failed step
	rowResent        = "resent"      // attempt, delay in microseconds, and a flag if the broker has lost the job
	rowAdmittedEarly = "early"       // no values
)

// parseEffects reads the reply of a script that changes a workflow.
func parseEffects(replies []string) (e model.Effects) {
	var lastReleased *model.Released
	for row := range slices.Chunk(replies, rowWidth) {
		kind, values := row[0], row[1:]
		switch kind {
		case rowReleased:
			if e.Released == nil {
				e.Released = map[string][]model.Released{}
			}
			entry, process, job := values[0], values[1], values[2]
			steps := append(e.Released[process], model.Released{JobRef: parseEntry(entry), Job: job})
			e.Released[process] = steps
			lastReleased = &steps[len(steps)-1]
		case rowConditional:
			lastReleased.Conditional = true
		case rowResent:
			delay := time.Duration(model.Number(values[1])) * time.Microsecond
			lastReleased.Resent = &model.QueuedJob{Attempt: model.Number(values[0]), Delay: delay}
			lastReleased.Lost = values[2] != ""
		case rowAdmittedEarly:
			e.Early = new(lastReleased.JobRef)
		case rowWithdrawn:
			e.Withdrawn = append(e.Withdrawn, parseEntry(values[0]))
		case rowMoreWork:
			e.More = append(e.More, values[0])
		case rowRefused:
			refusal := model.Refusal{Why: model.RefusalKind(values[0]), Position: model.Number(values[1]), Ended: ParseAttempt(values[2])}
			e.Refusals = append(e.Refusals, refusal)
		case rowStepsBefore:
			e.Base = model.Number(values[0])
		case rowReassigned:
			e.Reassigned++
		case rowDeleting:
			e.Deleting = append(e.Deleting, values[0])
		case rowReconciling:
			e.Reconciling = true
		default:
			e.Notices = append(e.Notices, model.Notice{Kind: model.NoticeKind(kind), WorkflowID: values[0], Detail: values[1]})
		}
	}
	return e
}

// The kinds of rows from lua/poll.lua.
const (
	rowStateCount     = "state"     // state, workflows in it, workflows that have ever ended in it
	rowDue            = "due"       // run: its timer or its work lease has expired
	rowSignalTimedOut = "timed out" // entry: a signal step whose timeout has passed
	rowWatched        = "watched"   // process: reconciliation needs reports about its queue
	rowMustReconcile  = "turn"      // no values: the caller has claimed the next reconciliation
	rowToReconcile    = "audit"     // run: it belongs to that reconciliation
)

// stalledCount takes the place of the state in the rowStateCount that counts stalled workflows.
const stalledCount = "stalled"

// parseAgenda reads the reply of lua/poll.lua.
func parseAgenda(replies []string) *model.Agenda {
	a := &model.Agenda{Totals: model.Totals{ByState: map[model.State]int{}}, Ended: map[model.State]int{}}
	for row := range slices.Chunk(replies, rowWidth) {
		kind, values := row[0], row[1:]
		switch kind {
		case rowStateCount:
			if values[0] == stalledCount {
				a.Stalled = model.Number(values[1])
				continue
			}
			state := model.State(values[0])
			a.ByState[state] = model.Number(values[1])
			a.Ended[state] = model.Number(values[2])
		case rowDue:
			a.Due = append(a.Due, values[0])
		case rowSignalTimedOut:
			a.TimedOut = append(a.TimedOut, parseEntry(values[0]).Ref)
		case rowWatched:
			a.Watched = append(a.Watched, values[0])
		case rowMustReconcile:
			a.MustReconcile = true
		case rowToReconcile:
			a.ToReconcile = append(a.ToReconcile, values[0])
		}
	}
	return a
}

// A row from lua/unpublished.lua has a kind, a process and one value. The value of rowUnpublishedCount is the number of
// unpublished steps. Any other row has the entry of a step whose publisher's lease has expired.
const (
	unpublishedRowWidth = 3
	rowUnpublishedCount = "size"
)

// parseUnpublished adds the reply of lua/unpublished.lua to byProcess.
func parseUnpublished(replies []string, byProcess map[string]model.UnpublishedSteps) {
	for row := range slices.Chunk(replies, unpublishedRowWidth) {
		kind, process, value := row[0], row[1], row[2]
		steps := byProcess[process]
		if kind == rowUnpublishedCount {
			steps.Size = model.Number(value)
		} else {
			steps.Expired = append(steps.Expired, parseEntry(value))
		}
		byProcess[process] = steps
	}
}
