package workflow

import (
	"context"
	"hash/crc32"
	"strconv"
	"time"

	"github.com/goconsumer/consumer/internal/state"
	"github.com/goconsumer/consumer/internal/table"
)

const (
	// leaseTime applies to a running step, to a publish, and to the next part of a workflow's work.
	leaseTime = 15 * time.Second
	// callBudget is the work that one call may do, in steps.
	callBudget = 1000
	// shards is the number of groups of runs that have a lock and a row of totals. Hosts of all
	// releases must agree on it.
	shards = 64
)

// tables is the store on PostgreSQL or in memory. Its rules are those of the scripts in lua/.
//
// A transaction takes its locks in this order: the id and the creation time of a submission, the
// audit, and the shards of its runs. A shard's lock covers all rows of its runs, and its totals.
type tables struct {
	*state.Store
	budget float64 // tests make it smaller
}

func storeOn(shared *state.Store) store {
	if shared.HasTables() {
		return &tables{Store: shared, budget: callBudget}
	}
	return newScripts(shared)
}

func (t *tables) quiet() store { return storeOn(t.Quiet()) }

// headroom finds no limit. Deleting rows early would not give a full disk its space back.
func (t *tables) headroom(ctx context.Context) (bytes int64, full bool, err error) {
	return t.Headroom(ctx, "")
}

func shardOf(run string) int { return int(crc32.ChecksumIEEE([]byte(run)) % shards) }

func lockRuns(tx *table.Tx, runs []string) {
	if len(runs) == 0 {
		return
	}
	names := make([]string, len(runs))
	for i, run := range runs {
		names[i] = strconv.Itoa(shardOf(run))
	}
	totalsRows.Lock(tx, names...)
}

func lockAllRuns(tx *table.Tx) {
	names := make([]string, shards)
	for shard := range names {
		names[shard] = strconv.Itoa(shard)
	}
	totalsRows.Lock(tx, names...)
}

// lockAudit covers the audit's row, and those of the queues.
func lockAudit(tx *table.Tx) { auditRows.Lock(tx, "") }

func runsOf[T interface{ runName() string }](items []T) []string {
	runs := make([]string, len(items))
	for i, item := range items {
		runs[i] = item.runName()
	}
	return runs
}

func (r ref) runName() string { return r.run }

// change applies rules in one transaction, and stores what they have changed.
func (t *tables) change(ctx context.Context, rules func(*change)) (effects, error) {
	began := time.Now()
	e, err := state.Query(ctx, t.Store, func(tx *table.Tx) effects {
		c := &change{tx: tx, budget: t.budget, workflows: map[string]*openWorkflow{}, announced: map[ref]int{}}
		rules(c)
		c.save()
		return c.effects
	})
	e.began = began
	return e, err
}
