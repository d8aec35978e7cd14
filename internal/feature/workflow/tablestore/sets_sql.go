package tablestore

import (
	_ "embed"
	"math/rand/v2"

	"github.com/goconsumer/consumer/internal/pgsql"
	"github.com/goconsumer/consumer/internal/state/table"
)

var (
	//go:embed sql/notify_dependants.sql
	notifyDependantsSQL string
	//go:embed sql/last_edge.sql
	lastEdgeSQL string
	//go:embed sql/count_needs.sql
	countNeedsSQL string
	//go:embed sql/branches_of.sql
	branchesOfSQL string
	//go:embed sql/replaced_for.sql
	replacedForSQL string
	//go:embed sql/steps_at_stake.sql
	stepsAtStakeSQL string
	//go:embed sql/earlier_than.sql
	earlierThanSQL string
	//go:embed sql/add_totals.sql
	addTotalsSQL string
	//go:embed sql/clear_totals.sql
	clearTotalsSQL string
)

// An edge (run, need, step) says that step waits for the step need. Steps are numbered from 1.
// Step 0 stands for the submission, and no edge has it as its need.
// The edges have two indexes: the primary key (run, need, step), and a partial index (run, step, need).
// The statements that find edges by their step steer the planner to the partial index:
//
//   - need > 0 is always true. It is the condition of the partial index, which only a statement that repeats it can use.
//   - ORDER BY step, need is the order of that index.
//   - BETWEEN wanted AND wanted means = wanted. With =, the planner would drop step from the order, and the primary key
//     would have that order too.
const (
	// The two unnest calls advance together, so they pair the arrays by position.
	linkSQL = "INSERT INTO {schema}.consumer_workflow_edges (run, need, step) SELECT $1, unnest($2::bigint[]), unnest($3::bigint[])"

	// DELETE has no ORDER BY, so a subquery finds the rows and passes on their addresses (ctid).
	unlinkSQL = `DELETE FROM {schema}.consumer_workflow_edges WHERE ctid = ANY (ARRAY(
		SELECT ctid FROM {schema}.consumer_workflow_edges WHERE run = $1 AND step > $2 AND need > 0 ORDER BY step, need))`

	// It returns one array of needs for each step in $2.
	needsOfSQL = `SELECT ARRAY(SELECT need FROM {schema}.consumer_workflow_edges
		WHERE run = $1 AND step BETWEEN wanted AND wanted AND need > 0 ORDER BY step, need) FROM unnest($2::bigint[]) wanted`
)

// sqlSets is sets on PostgreSQL.
type sqlSets struct{ tx *table.Tx }

func (s sqlSets) link(run string, needs, steps []int) {
	s.tx.Queue(pgsql.Exec(linkSQL, pgsql.Text(run), needs, steps))
}

func (s sqlSets) unlink(run string, after int) {
	s.tx.Queue(pgsql.Exec(unlinkSQL, pgsql.Text(run), after))
}

func (s sqlSets) needsOf(run string, steps []int) (needs [][]int) {
	s.tx.Send(pgsql.Column(&needs, needsOfSQL, pgsql.Text(run), steps))
	return needs
}

func (s sqlSets) countNeeds(run string, first, last int) {
	stepRows.Change(s.tx, countNeedsSQL, pgsql.Text(run), first, last)
}

func (s sqlSets) notifyDependants(tasks []taskRow, limit int) (result notified) {
	var runs, outcomes []string
	var needs, afters, untils []int
	mostEdges := 0
	for _, task := range tasks {
		mostEdges += max(task.Until-task.After, 0)
		runs = append(runs, pgsql.Text(task.Run))
		needs = append(needs, task.Step)
		afters = append(afters, task.After)
		untils = append(untils, task.Until)
		outcomes = append(outcomes, string(task.Outcome))
	}
	unfinished := len(tasks) + 1 // The statement numbers the tasks from 1.
	if mostEdges >= limit {
		s.tx.Queue(pgsql.Exec(lastEdgeSQL, runs, needs, afters, untils, limit).Into(&unfinished, &result.stoppedAt))
	}
	result.ready = stepRows.Change(s.tx, notifyDependantsSQL, runs, needs, afters, untils, outcomes, limit)
	result.finished = unfinished - 1
	return result
}

func (s sqlSets) branchesOf(run string, join int) (found []int, visited int) {
	s.tx.Send(pgsql.Exec(branchesOfSQL, pgsql.Text(run), join).Into(&found, &visited))
	return found, visited
}

func (s sqlSets) replacedFor(run string, join, after int) (replaced []int, visited int) {
	s.tx.Send(pgsql.Exec(replacedForSQL, pgsql.Text(run), join, after).Into(&replaced, &visited))
	return replaced, visited
}

// stepsAtStake returns the steps in waits, and the pending steps that need their success, directly or through others.
// The search does not enter the step join.
func (s sqlSets) stepsAtStake(run string, join int, waits []int) (found []int) {
	s.tx.Send(pgsql.Exec(stepsAtStakeSQL, pgsql.Text(run), join, waits).Into(&found))
	return found
}

func (s sqlSets) earlierThan(run string, step int) (earlier []int) {
	s.tx.Send(pgsql.Exec(earlierThanSQL, pgsql.Text(run), step).Into(&earlier))
	return earlier
}

// addTotals adds to any row of the totals that is not locked. If there is none, it inserts a row. The random number
// is the key of that row, so that concurrent inserts do not wait for each other.
func (s sqlSets) addTotals(d totalsRow) {
	s.tx.Queue(pgsql.Exec(addTotalsSQL, rand.Int64(),
		d.Stored, d.Running, d.Stalled, d.Succeeded, d.Failed, d.Cancelled, d.EverSucceeded, d.EverFailed, d.EverCancelled, d.Awaiting, d.Parked))
}

func (s sqlSets) clearTotals() { s.tx.Send(pgsql.Exec(clearTotalsSQL)) }
