package main

func outageMutants() []mutant {
	return []mutant{
		{
			bug: "outage: a lapse cancels no handler", file: "core/engine_ownership.go",
			pkg: "./core", test: "TestLapsedLeaseStopsAJobAtNoCostAndKeepsAResult",
			old: "case <-l.lapsed:\n\t\tl.cancel(jobrun.ErrLost)", new: "case <-l.lapsed:",
		},
		{
			bug: "outage: a lapse uses an attempt", file: "core/engine_runner.go",
			pkg: "./core", test: "TestLapsedLeaseStopsAJobAtNoCostAndKeepsAResult",
			old: " errors.Is(cause, jobrun.ErrLost),", new: "",
		},
		{
			bug: "outage: the gate never rests", file: "internal/engineapi/suspectgate/suspectgate.go",
			pkg: "./core", test: "TestSuspectsTakeTurnsWithOtherQueues",
			old: "g.closedFor >= shortestRest", new: "false",
		},
		{
			bug: "outage: a long job keeps the gate closed for all", file: "internal/engineapi/suspectgate/suspectgate.go",
			pkg: "./core", test: "TestSuspectThatWaitsForALongJobHoldsUpOnlyThatJobsQueue",
			old: "m.isAwaited || m.isBusyLocked()", new: "true",
		},
		{
			bug: "outage: a last run is not alone to its end", file: "core/engine_suspect.go",
			pkg: "./core", test: "TestSuspectStaysAloneLongerAfterEachCrashAndThroughItsLastRun",
			old: "min(t.maxCrashes(), mostSteps)", new: "mostSteps",
		},
		{
			bug: "outage: progress clears no suspicion", file: "core/engine_checkpointer.go",
			pkg: "./internal/feature/checkpoint", test: "TestKillsDoNotMakeALongJobASuspect",
			old: "t.forgivable || ", new: "",
		},
		{
			bug: "outage: a loss is reported only when its handler returns", file: "core/engine_ownership.go",
			pkg: "./internal/feature/connloss", test: "TestLostConnectionsAreNoCrashesAndLeaveNoKey",
			old: "\t\treportLosses()\n", new: "",
		},
		{
			bug: "outage: there is no grace period", file: "internal/state/grace.go",
			pkg: "./integration/combination", test: "TestAHostThatReturnsLateFromAnOutageKeepsItsLeases",
			old: "case isLong:", new: "case isLong && isFirst:",
		},
		{
			bug: "outage: a new host joins no grace period", file: "internal/state/grace.go",
			pkg: "./integration/combination", test: "TestAHostThatStartsAfterAnOutageLeavesTheLeasesToTheirOwner",
			old: "\ts.joinGrace()\n", new: "",
		},
		{
			bug: "outage: a new host takes an outage for a crash", file: "internal/state/grace_start.go",
			pkg: "./integration/combination", test: "TestANewHostKeepsWaitingOnceAnotherHostShowsTheOutage",
			old: "found && latest.IsLocal", new: "found || latest.IsLocal",
		},
		{
			bug: "outage: the roll call misses a host", file: "internal/feature/fleet/outage.go",
			pkg: "./integration/combination", test: "TestAHostThatReturnsLateFromAnOutageKeepsItsLeases",
			old: "age <= ago+overdueAfter", new: "age <= ago/2",
		},
		{
			bug: "outage: a step ignores the grace period", file: "internal/feature/workflow/stage.go",
			pkg: "./integration/combination", test: "TestAHostThatReturnsLateFromAnOutageKeepsItsLeases",
			old: " && !st.InGrace()", new: "",
		},
		{
			bug: "outage: a run is shown as lost", file: "internal/shared/jobrecord/lifecycle.go",
			pkg: "./integration/combination", test: "TestARunIsShownAsLostOnlyALeaseAfterAnOutage",
			old: "reachableFor < ActiveLease", new: "reachableFor < 0",
		},
		{
			bug: "outage: a host is shown as lost", file: "internal/feature/fleet/outage.go",
			pkg: "./integration/combination", test: "TestAHostThatReturnsLateFromAnOutageKeepsItsLeases",
			old: "if wasOutage &&", new: "if !wasOutage &&",
		},
		{
			bug: "outage: PostgreSQL judges leases after a stall", file: "transport/postgres/internal/lease/recover.go",
			pkg: "./transport/postgres", test: "TestALeaseThatExpiresAfterARenewalIsLeftToTheNextOne/postgres$",
			old: "coalesce($2::timestamptz, now())", new: "greatest($2::timestamptz, now())",
		},
		{
			bug: "outage: the first Redis host to return recovers the others", file: "transport/redis/internal/lease/expiry.go",
			pkg: "./integration/outage", test: "TestAnOutageOfTheServerCostsNoRunningJob/redis_is_cut_off",
			old: "reachableFor < m.ttl", new: "reachableFor < 0",
		},
		{
			bug: "outage: PostgreSQL cancels every job at a lapse", file: "transport/postgres/internal/consume/receive.go",
			pkg: "./integration/outage", test: "TestAnOutageOfTheServerCostsNoRunningJob/postgres_is_often_frozen",
			old: "Lost: lost,", new: "Lost: lost, Lapsed: l.Term.Lapsed(),",
		},
		{
			bug: "outage: an ordered job on Redis outlasts its lease", file: "transport/redis/internal/lease/consumer.go",
			pkg: "./integration/outage", test: "TestTheJobsOfAHostThatIsCutOffAloneRunElsewhere/redis",
			old: "if entry.IsOrdered() {", new: "if false {",
		},
	}
}
