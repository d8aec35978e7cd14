// Package tablestore keeps workflows in the tables of PostgreSQL or of the memory store. Its rules are those of
// package redisstore.
package tablestore

import (
	"context"
	"time"

	"github.com/goconsumer/consumer/internal/feature/workflow/model"
	"github.com/goconsumer/consumer/internal/state"
	"github.com/goconsumer/consumer/internal/state/table"
)

const (
	// LeaseTime applies to a running step, to a publish, and to the next part of a workflow's work.
	LeaseTime = 15 * time.Second
	// CallBudget is the work that one call may do, in steps.
	CallBudget = 1000
	// manyEdges is how many edges a call can store or count in its usual time. A single step can have more.
	manyEdges = 20_000
	// edgesTime is the further time of a call that may meet such a step.
	edgesTime = 20 * time.Second
)

// tables is the store on PostgreSQL or in memory. Its rules are those of the scripts in lua/.
//
// A transaction takes its locks in this order: the run, id and creation time of a submission, the
// reconciler, and the rows of its workflows. The lock on such a row covers all rows of that run.
type tables struct {
	*state.Store
	limits Limits
}

// Limits bound the work of one call. Tests make them smaller.
type Limits struct {
	// Budget is the work that the call may do, in steps.
	Budget float64
	// DeferredRaces is the most races that the call sets aside. Any further race is decided without waiting for other work.
	DeferredRaces int
}

// New returns the store on the tables of shared.
func New(shared *state.Store) model.Store {
	return NewWithLimits(shared, Limits{Budget: CallBudget, DeferredRaces: MaxDeferredRaces})
}

// NewWithLimits returns a store whose calls each do at most the work that limits allows.
func NewWithLimits(shared *state.Store, limits Limits) model.Store {
	return &tables{Store: shared, limits: limits}
}

func (t *tables) Quietly() model.Store { return New(t.Quiet()) }

// FreeSpace finds no limit. Deleting rows early would not give a full disk its space back.
func (t *tables) FreeSpace(ctx context.Context) (bytes int64, full bool, err error) {
	return t.Headroom(ctx, "")
}

// lockRuns also prefetches the workflows.
func lockRuns(tx *table.Tx, runs []string) {
	keys := make([]WorkflowRow, len(runs))
	for i, run := range runs {
		keys[i].Run = run
	}
	WorkflowRows.LockRows(tx, keys...)
}

// lockReconciler covers the reconciler's row, and those of the queues.
func lockReconciler(tx *table.Tx) { reconcilerRows.Lock(tx, "") }

func runsOf[T interface{ RunName() string }](items []T) []string {
	runs := make([]string, len(items))
	for i, item := range items {
		runs[i] = item.RunName()
	}
	return runs
}

// change applies rules in one transaction, and stores what they have changed.
func (t *tables) change(ctx context.Context, rules func(*change)) (model.Effects, error) {
	began := time.Now()
	e, err := state.Query(ctx, t.Store, func(tx *table.Tx) model.Effects {
		c := &change{tx: tx, sets: setsOf(tx), budget: t.limits.Budget, maxDeferredRaces: t.limits.DeferredRaces, workflows: map[string]*openWorkflow{}}
		rules(c)
		c.save()
		return c.effects
	})
	e.Began = began
	return e, err
}
