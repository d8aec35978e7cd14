package main

import "slices"

// costMutants break pacing and the short paths of tracking.
func costMutants() []mutant {
	all := []mutant{
		{
			bug: "pacing: a backlog is paced", file: "core/internal/flow/pacer.go", pkg: "./core", test: "TestBacklogIsNotPaced",
			old: "arrivals == 0 || load.InFlight+arrivals >= load.Slots", new: "arrivals == 0",
		},
		{
			bug: "pacing: an idle queue is paced", file: "core/internal/flow/pacer.go", pkg: "./core", test: "TestBusyQueueSharesItsRoundTrips",
			old: "arrivals == 0 || load.InFlight+arrivals >= load.Slots", new: "load.InFlight+arrivals >= load.Slots",
		},
		{
			bug: "pacing: every source pauses", file: "core/engine_routes.go", pkg: "./core", test: "TestShortReceivesDoNotLimitTheRate",
			old: "sub.caps.FullReceives && !sub.isKeyed", new: "!sub.isKeyed",
		},
		{
			bug: "standby: a busy pool keeps its jobs", file: "core/engine_admitter_standby.go", pkg: "./core", test: "TestHostWithABusyPoolLeavesItsJobsToOthers",
			old: ">= maxWorkerWait", new: ">= maxWait",
		},
		{
			bug: "standby: busy slots keep the waiting jobs", file: "core/engine_admitter_standby.go", pkg: "./core", test: "TestHostWithBusySlotsLeavesItsWaitingJobsToOthers",
			old: "q.pool == nil && !now.Before(q.due) })",
			new: "q.pool != nil && !now.Before(q.due) })",
		},
		{
			bug: "standby: each free worker fetches for all slots", file: "core/internal/flow/budget.go", pkg: "./core", test: "TestHostWithABusyPoolFetchesOneJobForEachFreeWorker",
			old: "min(room, l.Demand)", new: "room * min(l.Demand, 1)",
		},
		{
			bug: "pacing: a step is paced", file: "core/engine_routes.go", pkg: "./core", test: "TestJobsThatOthersWaitForAreNotPaced",
			old: "t.ordered || e.stages.isUnpaced(t)", new: "t.ordered",
		},
		{
			bug: "pacing: an ordered job is paced", file: "core/engine_routes.go", pkg: "./core", test: "TestJobsThatOthersWaitForAreNotPaced",
			old: "t.ordered || e.stages.isUnpaced(t)", new: "e.stages.isUnpaced(t)",
		},
	}
	for _, guard := range []struct{ ignored, condition string }{
		{"another publish", "stored.control IS NULL"},
		{"another run", "coalesce(stored.attempts::text, '') = run.earlier_attempts"},
		{"another process", "stored.process = run.process"},
		{"a later wait", "stored.step_at <= run.started_at"},
	} {
		all = append(all, mutant{
			bug: "short path: it ignores " + guard.ignored, file: "internal/recordstore/pgstore/sql/first_runs.sql",
			pkg: "./internal/feature/tracking/track", test: "TestPostgresStore/^postgres$/ShortPathsFollowTheRules", old: guard.condition, new: "true",
		})
	}
	return slices.Concat(all, statementMutants())
}

// statementMutants send more to a server for each job.
func statementMutants() []mutant {
	const (
		postgres, statements = "./integration/postgres", "TestTheStatementsOfAWorker"
		markers, lookup      = "internal/recordstore/pgstore/entry.go", "	markers := make([]string, len(ids))\n"
		redis, scripts       = "./transport/redis", "TestAJobDoesNotSendEveryIdleSourceToTheServer"
	)
	return []mutant{
		{
			bug: "statements: a job repeats its lookup", file: markers, pkg: postgres, test: statements, says: "lookup: 2 statements",
			old: lookup, new: lookup + "_ = pgsql.Read(ctx, s.db, pgsql.Exec(selectMarkers, pgrecord.Names(ids)))\n",
		},
		{
			bug: "statements: a job has a new one", file: markers, pkg: postgres, test: statements, says: "SELECT 'new'",
			old: lookup, new: lookup + "_ = pgsql.Read(ctx, s.db, pgsql.Exec(`SELECT 'new'`))\n",
		},
		{
			bug: "statements: the end of a step has one more", file: "internal/feature/workflow/tablestore/change.go", pkg: postgres, test: statements,
			old: "if delta != (totalsRow{}) {", new: "if len(c.opened) > 0 {", says: "end of a step: 11 statements",
		},
		{
			bug: "statements: a keyed publish has one more script", file: "transport/redis/internal/publish/publisher.go", pkg: redis, test: scripts,
			old: "_, err := p.Queue.EvalBefore(ctx, addRecords, script.PublishKeys,", says: "want at most",
			new: "script.ReadPage.Run(ctx, p.Queue.Client(), k.Lists[:1], 0, 1, 1)\n_, err := p.Queue.EvalBefore(ctx, addRecords, script.PublishKeys,",
		},
		{
			bug: "statements: every Redis source claims each job", file: "transport/redis/internal/lease/wake_order.go", pkg: redis, test: scripts,
			old: "return min(delay, w.order.ClaimDelay(0, maxWakeDelay))", new: "return min(delay, 0)", says: "want at most",
		},
	}
}
