package history

import (
	"context"
	_ "embed"
	"maps"
	"slices"
	"time"

	"github.com/goconsumer/consumer/internal/base/slicex"
	"github.com/goconsumer/consumer/internal/pgsql"
	"github.com/goconsumer/consumer/internal/state/table"
)

// Idle hosts sample too, and quiet ones write for nearly every job. So on PostgreSQL each of these writes is one statement.
var (
	//go:embed sql/add.sql
	addSQL string
	//go:embed sql/claim_samples.sql
	claimSamplesSQL string
	//go:embed sql/raise_backlogs.sql
	raiseBacklogsSQL string

	addWrite      = pgsql.NewCarrier(addSQL, 18)
	claimSamples  = pgsql.NewCarrier(claimSamplesSQL, 3)
	raiseBacklogs = pgsql.NewCarrier(raiseBacklogsSQL, 7)
)

// claimStatement sets the element of claimed for each name that it claims.
func claimStatement(names []string, claimed []bool) pgsql.Statement {
	stored := slicex.Map(names, pgsql.Text)
	statement := claimSamples.Exec(stored, claimInterval, sampleLifetime)
	statement.Each = func(row pgsql.Row) error {
		var name string
		err := row.Scan(&name)
		if err == nil {
			claimed[slices.Index(stored, name)] = true
		}
		return err
	}
	return statement
}

func raiseStatement(samples map[string]Backlog) pgsql.Statement {
	var names []string
	var ready, running, delayed, dead []int64
	for process, sample := range samples {
		row := period{}.backlog().raisedTo(sample)
		names = append(names, pgsql.Text(process))
		ready = append(ready, row.Ready)
		running = append(running, row.Running)
		delayed = append(delayed, row.Delayed)
		dead = append(dead, row.DeadLetters)
	}
	steps, lifetimes := resolutionColumns()
	return raiseBacklogs.Exec(names, ready, running, delayed, dead, steps, lifetimes)
}

func resolutionColumns() (steps, lifetimes []int64) {
	for _, r := range resolutions {
		steps = append(steps, r.step)
		lifetimes = append(lifetimes, r.lifetime())
	}
	return steps, lifetimes
}

// addAtOnce reports false in the cases that it leaves to tryToAdd.
func (s tables) addAtOnce(ctx context.Context, process, writer string, w write) (added bool, err error) {
	bySeries := map[string]seriesRow{totalField: seriesRow{Series: totalField}.plus(w.total)}
	for pair := range slices.Chunk(w.types, 2) {
		row := bySeries[typePrefix+pair[0]].plus(pair[1])
		row.Series = typePrefix + pair[0]
		bySeries[row.Series] = row
	}
	rows := slices.Collect(maps.Values(bySeries))
	steps, lifetimes := resolutionColumns()
	err = s.Update(ctx, func(tx *table.Tx) {
		tx.CommitAsync()
		lockedTable, lockedName := seriesRows.LockKeys(tx, process)
		tx.Queue(addWrite.Exec(lockedTable, lockedName, pgsql.Text(writer), w.sequence, pgsql.Text(process), time.Since(w.at), maxTypes, steps, lifetimes,
			slicex.Map(rows, func(r seriesRow) string { return pgsql.Text(r.Series) }),
			slicex.Map(rows, func(r seriesRow) bool { return r.Series != totalField && r.Series != typePrefix+OtherType }),
			slicex.Map(rows, func(r seriesRow) int64 { return r.Completed }),
			slicex.Map(rows, func(r seriesRow) int64 { return r.Discarded }),
			slicex.Map(rows, func(r seriesRow) int64 { return r.Dead }),
			slicex.Map(rows, func(r seriesRow) int64 { return r.Retried }),
			slicex.Map(rows, func(r seriesRow) float64 { return r.WaitSum }),
			slicex.Map(rows, func(r seriesRow) float64 { return r.RunSum }),
			slicex.Map(rows, func(r seriesRow) string { return r.Histograms }),
		).Into(&added))
	})
	return added, err
}
