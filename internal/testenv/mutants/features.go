package main

// featureMutants covers flow control and the fleet.
func featureMutants() []mutant {
	return []mutant{
		{
			bug: "feature: hosts miss the changed limit of a key", file: "internal/feature/fleet/agent.go",
			pkg: "./internal/ops/limits", test: "TestAKeysConcurrencyRisesAndFallsOnAllHosts",
			old: "next.revision != a.known.revision {\n\t\ta.feature.Runner", new: "a.known.revision == \"\" {\n\t\ta.feature.Runner",
		},
		{
			bug: "feature: a concurrency limit ignores other hosts", file: "internal/feature/concurrency/lua/sync.lua",
			pkg: "./internal/feature/concurrency", test: "TestManyKeysShareThreeHosts",
			old: "limit - taken - running - ahead", new: "limit - running - ahead",
		},
		{
			bug: "feature: a superseded job runs", file: "internal/feature/debounce/lua/admit.lua", pkg: "./integration/features", test: "TestBursts",
			old: "or number == latest", new: "or number <= latest",
		},
		{
			bug: "feature: a key is taken without its listing", file: "internal/feature/unique/publish.go", pkg: "./internal/feature/unique", test: "TestKeyThatIsTakenWhileCallsFailIsFreedAfterAFailover",
			old: "err := k.watch(ctx, changes...)", new: "_, err := k.watch(ctx, changes...), error(nil)",
		},
		{
			bug: "feature: a key lapses behind a backlog", file: "internal/feature/idempotency/standin.go", pkg: "./internal/feature/checkpoint", test: "TestDuplicateWaitsWhileAJobThatHasYieldedIsBehindABacklog",
			old: "standInLease = 24 * time.Hour", new: "standInLease = state.LeaseTime",
		},
		{
			bug: "feature: a retry frees its unique key", file: "internal/feature/unique/finished.go", pkg: "./integration/features", test: "TestUniqueKeyIsKept",
			old: "case end.Next != nil, end.Verdict == core.VerdictRelease:", new: "case false:",
		},
		{
			bug: "feature: history counts a repeated write twice", file: "internal/feature/history/lua/add.lua",
			pkg: "./internal/feature/history", test: "TestOutageKeepsCountsAndTheirTime",
			old: "tonumber(last) >= tonumber(sequence)", new: "tonumber(last) > tonumber(sequence)",
		},
		{
			bug: "feature: a fleet pause does not reach the engine", file: "processes/replica.go",
			pkg: "./processes", test: "TestOverrideIsIndependentOfPauseAndOutlastsRestartsAndReloads",
			old: "if paused || override.Paused {", new: "if paused {",
		},
	}
}
