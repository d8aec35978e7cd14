package main

// processMutants covers restarts, reloads, child processes and pausing.
func processMutants() []mutant {
	const pkg = "./processes"
	return []mutant{
		{
			bug: "a poison job counts towards the restart limit", file: "processes/restart.go", pkg: pkg, test: "TestRestartLimitIgnoresOutagesAndPoisonJobs",
			old: "	case crashed && crash.hadWork:\n", new: "	case crashed && crash.hadWork && s.unreachable < 0:\n",
		},
		{
			bug: "recycling counts as a crash", file: "processes/restart.go", pkg: pkg, test: "TestAReplicaIsRecycledAtItsLimitsWithoutACrash",
			old: "			r.recycled(recycled)\n			failures = failureCounts{}\n			continue\n", new: "			r.recycled(recycled)\n			failures = failureCounts{}\n",
		},
		{
			bug: "a reload restarts unchanged processes", file: "processes/reload.go", pkg: pkg, test: "TestReloadRestartsOnlyChangedProcesses",
			old: "		if !s.process.equal(next) {\n", new: "		if s.process != next {\n",
		},
		{
			bug: "a rejected reload is partly applied", file: "processes/reload.go", pkg: pkg, test: "TestInvalidReloadChangesNothing",
			old: "	created, err := m.newProcesses(setup)\n	if err != nil {\n", new: "	created, err := m.newProcesses(setup)\n	if err != nil && len(created) == 0 {\n",
		},
		{
			bug: "a worker whose event loop is blocked loses its jobs", file: "internal/builtin/worker_frozen.go", pkg: "./internal/builtin",
			test: "TestWorkerKeepsItsCallUnlessItIsStoppedAndOwesHeartbeats",
			old:  "	return w.activity.Stopped && w.activity == previous\n", new: "	return w.activity == previous\n",
		},
		{
			bug: "a child outlives its parent", file: "processes/child_link.go", pkg: pkg, test: "TestOrphanedChildAbortsAndRequeuesItsJobs",
			old: "			m.Abort()\n			return\n", new: "			return\n",
		},
		{
			bug: "a child does not report that it is busy", file: "processes/child_link.go", pkg: pkg, test: "TestChildCrashDuringAJobIsNotACrashLoop",
			old: "		_ = l.reports.send(&report{Busy: true})", new: "		_ = l.reports.send(&report{})",
		},
		{
			bug: "cross-origin requests may control a host", file: "processes/admin/access.go", pkg: "./processes/admin", test: "TestCrossOriginRequestsCannotControlAHost",
			old: "	inner := protected.Handler(next)\n", new: "	inner := next\n",
		},
		{
			bug: "a removed token keeps its open requests", file: "processes/admin/access.go", pkg: "./processes/admin", test: "TestReplacingTokensEndsOnlyTheRequestsOfThoseThatChanged",
			old: "			k.revoke()\n", new: "",
		},
		{
			bug: "Redis: a consumer that starts does not see a pause", file: "transport/redis/source.go", pkg: "./transport/redis", test: "TestASourceIsPausedWhenItOpens",
			old: "	s.health.RefreshPaused(background)\n", new: "",
		},
	}
}
