package combination

import (
	"fmt"
	"slices"
	"testing"
)

// model has one method for each promise. It is bound to one rule and one scenario.
type model struct {
	*history
	checks *[]check
}

// rules hold in every scenario. Each has a mutant in internal/testenv/mutants/rules.go.
var rules = map[string]func(model){
	"final state": model.jobsFinish,
	"cancel":      model.cancelledJobsNeverStart,
	"notice":      model.noticesFollowCancellations,
	"time":        model.delaysAndDeadlinesHold,
	"attempts":    model.attemptsAreCounted,
	"repeat":      model.attemptsRunOnce,
	"suspect":     model.suspectsHaveSeenTwoCrashes,
	"outage":      model.outagesCostNoJob,
	"pause":       model.pausedHostsStartNothing,
	"operation":   model.operationsSucceed,
	"action":      model.actionsHaveTheirEffect,
	"commit":      model.commitsAreFinal,

	"order":        model.orderHolds,
	"strict order": model.laterJobsWaitForRetries,
	"key overlap":  model.keysRunOneJob,

	"rate":        model.rateHolds,
	"concurrency": model.concurrencyHolds,
	"limit":       model.concurrencyLimitHolds,
	"priority":    model.priorityHoldsWithinLimits,

	"checkpoint": model.checkpointsAreOwn,
	"resume":     model.runsResume,
	"recovery":   model.checkpointsSurviveLosses,

	"idempotency": model.keysSucceedOnce,
	"unique":      model.uniqueKeysHaveOneOwner,
	"finished":    model.keysLastUntilFinished,
	"debounce":    model.debounceHolds,
	"leftover":    model.noKeyIsLeft,

	"middleware":     model.middlewareSeesEachJobOnce,
	"failure report": model.finalFailuresAreReported,

	"record":  model.recordsMatchRuns,
	"outcome": model.reportedDeathsAreReal,
	"status":  model.stallsAreReported,

	"workflow end":    model.workflowsEnd,
	"workflow cancel": model.cancelledWorkflowsStartNothing,
	"step needs":      model.stepsWaitForNeeds,
	"step once":       model.succeededStepsNeverStart,
	"step owner":      model.stepsHaveOneOwner,
	"signal":          model.sendersLearnWhatWon,
	"branch":          model.branchesExcludeEachOther,
	"rejected branch": model.rejectedBranchesNeverRun,
}

// check is one application of a rule.
type check struct {
	// job is the *publish that was checked, or else the workflow, operation or key.
	job    any
	excuse excuse
	// violation is empty if the rule has held.
	violation string
}

// expect makes a check that has no excuse.
func (m model) expect(job any, holds bool, format string, args ...any) {
	m.expectUnless("", job, holds, format, args...)
}

// expectUnless makes a check. Pass the excuse also where the rule holds: the tally is to show how often the
// check could not have failed.
func (m model) expectUnless(reason excuse, job any, holds bool, format string, args ...any) {
	made := check{job: job, excuse: reason}
	if !holds {
		made.violation = fmt.Sprintf(format, args...)
	}
	*m.checks = append(*m.checks, made)
}

func checkModel(t *testing.T, h *history, counts *tally) {
	byRule := map[string][]check{}
	for name, rule := range rules {
		var checks []check
		rule(model{history: h.forRule(name), checks: &checks})
		byRule[name] = checks
		for _, c := range checks {
			if c.violation != "" && c.excuse == "" {
				t.Errorf("rule %q: %s", name, c.violation)
			}
		}
	}
	counts.add(byRule)
}

// filter returns the items that match, in a new slice.
func filter[T any](items []T, match func(T) bool) []T {
	return slices.DeleteFunc(slices.Clone(items), func(item T) bool { return !match(item) })
}

// lastOf returns the last item that matches, or nil.
func lastOf[T any](items []*T, match func(*T) bool) *T {
	for _, item := range slices.Backward(items) {
		if match(item) {
			return item
		}
	}
	return nil
}
