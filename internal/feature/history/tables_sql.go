package history

import (
	_ "embed"
	"slices"

	"github.com/goconsumer/consumer/internal/base/slicex"
	"github.com/goconsumer/consumer/internal/pgsql"
)

// Idle hosts sample too, so on PostgreSQL each of their writes is one statement.
var (
	//go:embed sql/claim_samples.sql
	claimSamplesSQL string
	//go:embed sql/raise_backlogs.sql
	raiseBacklogsSQL string
)

// claimStatement sets the element of claimed for each name that it claims.
func claimStatement(names []string, claimed []bool) pgsql.Statement {
	stored := slicex.Map(names, pgsql.Text)
	statement := pgsql.Exec(claimSamplesSQL, stored, claimInterval, sampleLifetime)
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
	var ready, running, delayed, dead, steps, lifetimes []int64
	for process, sample := range samples {
		row := period{}.backlog().raisedTo(sample)
		names = append(names, pgsql.Text(process))
		ready = append(ready, row.Ready)
		running = append(running, row.Running)
		delayed = append(delayed, row.Delayed)
		dead = append(dead, row.DeadLetters)
	}
	for _, r := range resolutions {
		steps = append(steps, r.step)
		lifetimes = append(lifetimes, r.lifetime())
	}
	return pgsql.Exec(raiseBacklogsSQL, names, ready, running, delayed, dead, steps, lifetimes)
}
