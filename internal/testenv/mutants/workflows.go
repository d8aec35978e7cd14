package main

// workflowMutants covers workflows and the engine's commit step.
func workflowMutants() []mutant {
	const dir, simulation = "internal/feature/workflow/", "./integration/workflows/simulation"
	return []mutant{
		{
			bug: "workflow: a job is acknowledged although its commit failed", file: "core/engine_completer.go", pkg: "./core", test: "TestFailedCommitHoldsOnlyItsOwnJobs",
			old: "if err == nil || t.isLost() {", new: "if err != nil || err == nil {",
		},
		{
			bug: "workflow: a cancellation during completion is not committed", file: "core/engine_completer.go", pkg: "./core", test: "TestCommitSeesACancellationFromComplete",
			old: "\t\tbatch = c.commit(batch) // a stage can learn",
			new: "\t\tapplyCancellations(batch) // a stage can learn",
		},
		{
			bug: "workflow: uncommitted jobs fill the fetch window", file: "core/internal/flow/budget.go", pkg: "./core", test: "TestHeldJobsDoNotFillTheFetchWindow",
			old: "min(load.Waits.Keyed, mostWaiting) + setAside",
			new: "min(load.Waits.Keyed, mostWaiting)",
		},
		{
			bug: "workflow: cleanup does not wait for a step that was admitted early", file: dir + "redisstore/lua/rescan.lua", pkg: simulation, test: "TestEarlyAdmission",
			old: "(not isRunning(s) or", new: "(s.state ~= State.RUNNING or",
		},
		{
			bug: "workflow: a finished step runs again", file: dir + "redisstore/lua/admit.lua", pkg: simulation, test: "TestFaults",
			old: "if s.state == State.SUCCEEDED then return 'succeeded' end", new: "if s.state == State.SUCCEEDED then return end",
		},
		{
			bug: "workflow: a repeated outcome counts", file: dir + "redisstore/lua/events.lua", pkg: simulation, test: "TestFaults",
			old: "if not isActive(s) or rev < s.rev then return end", new: "if rev < s.rev then return end",
		},
		{
			bug: "workflow: dependants do not wait for added steps", file: dir + "redisstore/lua/graph.lua", pkg: simulation, test: "TestAddedSteps",
			old: "if each(w, s, fieldOf(w, s, Field.ADDED), await) then complete", new: "if s then complete",
		},
		{
			bug: "workflow: a failed publish is confirmed", file: dir + "publish.go", pkg: simulation, test: "TestFaults",
			old: "d.confirm(d.work.Context(), process, failed, publishRetry)", new: "d.confirm(d.work.Context(), process, failed, 0)",
		},
		{
			bug: "workflow: two copies of a step run at once", file: dir + "redisstore/lua/admit.lua", pkg: simulation, test: "TestAStepHasOneOwner",
			old: "return current and current ~= owner", new: "return false",
		},
		{
			bug: "workflow: a backlog counts as a loss", file: "internal/feature/reconcile/estimate.go", pkg: simulation, test: "TestWaitingIsNoLoss",
			old: "stats.Ready == nil || *stats.Ready > 0", new: "stats.Ready == nil",
		},
		{
			bug: "workflow: an early signal is forgotten", file: dir + "redisstore/lua/waits.lua", pkg: "./" + dir, test: "TestSignalSteps",
			old: "if wait.sent > 0 then return endWait", new: "if false then return endWait",
		},
		{
			bug: "workflow: a replay runs beside its fallback", file: dir + "tablestore/admit.go", pkg: "./" + dir, test: "TestBranches",
			old: "!s.isSignal() && s.Fallback == noFallback", new: "!s.isSignal()",
		},
		{
			bug: "workflow: a rejection does not pass a skipped step", file: dir + "redisstore/lua/joins.lua", pkg: "./" + dir, test: "TestEveryStateOfARandomGraphMatchesTheReference",
			old: " or s.state == State.UNNEEDED end", new: " end",
		},
		{
			bug: "workflow: a race ignores an early rejection", file: dir + "redisstore/lua/joins.lua", pkg: "./" + dir, test: "TestRaces",
			old: " or keepsRejection(w, s) then", new: " then",
		},
		{
			bug: "workflow: a race ends a wait that another step needs", file: dir + "redisstore/lua/races.lua", pkg: "./" + dir, test: "TestRaces",
			old: "if not isKept[s.index] then outrun", new: "if isKept then outrun",
		},
		{
			bug: "workflow: the races that a script sets aside use up its budget", file: dir + "redisstore/lua/rescan.lua", pkg: "./" + dir, test: "TestRaces/lua/one_success_decides_many_races",
			old: "budget = budget + 1 --", new: "--", says: "have not decided",
		},
		{
			bug: "workflow: a script sets all races aside", file: dir + "redisstore/lua/rescan.lua", pkg: "./" + dir, test: "TestTheWorkOfACallDoesNotGrowWithTheRaces/lua",
			old: " or #races > MAX_DEFERRED_RACES then", new: " then", says: "grows from",
		},
		{
			bug: "workflow: a transaction sets all races aside", file: dir + "tablestore/work.go", pkg: "./" + dir, test: "TestTheWorkOfACallDoesNotGrowWithTheRaces/memory",
			old: "c.decideRaces(working, c.maxDeferredRaces) || ", new: "", says: "grows from",
		},
		{
			bug: "workflow: a duplicate forgets the skips", file: dir + "choice.go", pkg: simulation, test: "TestStepThatIsDoneBeforeMakesTheSameChoice",
			old: "r.repeatChoice(ctx, r.doneChoice)", new: "r.repeatChoice(ctx, r.doneChoice[:0])",
		},
		{
			bug: "workflow: a rescheduled job cancels its step", file: dir + "changes.go", pkg: simulation, test: "TestEveryWorkflowEnds",
			old: "storedRevision(job)+1", new: "storedRevision(job)",
		},
	}
}
