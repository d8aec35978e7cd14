package main

// postgresMutants are bugs in SQL, and in the steps that make a handler's writes happen once.
func postgresMutants() []mutant {
	const pkg, schema = "./integration/postgres", "internal/pgsql/migrations/001_queues.sql"
	return []mutant{
		{
			bug: "PostgreSQL: a worker finishes a job that it has lost", file: schema, pkg: pkg, test: "TestAWorkerThatHasLostItsJobCannotCommit",
			old: "    IF marked = 0 THEN\n", new: "    IF marked < 0 THEN\n",
		},
		{
			bug: "PostgreSQL: a keyed job runs before its review", file: schema, pkg: pkg, test: "TestOnlyKeyedJobsWaitForTheStateStore",
			old: "    NEW.owner := 0;\n", new: "",
		},
		{
			bug: "PostgreSQL: a finished job runs again", file: "transport/postgres/internal/jobtable/row.go", pkg: pkg, test: "TestACommittedJobSucceedsWhateverFollows",
			old: "	d.Finished = r.finished\n", new: "",
		},
		{
			bug: "PostgreSQL: a copy of a finished job commits", file: "core/contract_finish.go", pkg: pkg, test: "TestAWorkflowStepCommitsOnceThroughACrash",
			old: "exec, t.workKey())", new: `exec, "")`,
		},
		{
			bug: "PostgreSQL: a finished job becomes a dead letter", file: "transport/postgres/internal/consume/settle_dead.go", pkg: pkg,
			test: "TestAJobThatCommitsAfterItsLastAttemptWasAbandonedIsNoDeadLetter",
			old:  " AND NOT finished RETURNING", new: " RETURNING",
		},
		{
			bug: "PostgreSQL: a job commits while it is rescheduled", file: "internal/feature/tracking/track/recorder_confirm.go", pkg: pkg, test: "TestAJobThatIsRescheduledAsItStartsCommitsOnce",
			old: "if entry.IsLocked(time.Now())", new: "if entry.IsLocked(time.Now().Add(time.Hour))",
		},
		{
			bug: "PostgreSQL: a stalled call gets one patrol", file: "internal/pgsql/pgxdb/watchdog.go", pkg: "./internal/state/table", test: "TestPostgres",
			old: "if waited < stallTime {", new: "if waited < 0 {",
		},
		{
			bug: "PostgreSQL: rules use a row that they read before their lock", file: "internal/state/table/postgres.go", pkg: "./internal/state/table", test: "TestPostgres",
			old: "	for _, c := range s.caches {\n		c.forgetReads()\n	}\n", new: "",
		},
	}
}
