package main

// combinationMutants covers stale admissions, the identity of a publish, and lost records.
func combinationMutants() []mutant {
	const pkg, test = "./integration/combination", "TestVirtualClock"
	const violation = `rule "`
	return []mutant{
		{
			bug: "combination: a job waits for its resident worker after admission", file: "core/engine_admitter_pools.go", pkg: pkg, test: test, says: violation,
			old: "\t\tt.wait = &pool.wait\n\t\tt.waitsFor = pool.key()\n\t\treturn false\n",
			new: "\t\treturn true\n",
		},
		{
			bug: "combination: a cancellation covers every older job with its id", file: "internal/shared/jobrecord/marker.go", pkg: pkg, test: test, says: violation,
			old: "s.isBelowFloor(m.Floor) && !isFloorOfOthers, nil", new: "s.Revision < m.CancelBelow || isFloorOfOthers && false, nil",
		},
		{
			bug: "combination: concurrency leases are never renewed", file: "internal/feature/concurrency/limiter.go", pkg: pkg, test: test, says: violation,
			old: "if k.running > 0 {", new: "if k.running < 0 {",
		},
		{
			bug: "combination: a plain workflow cancel spares ordinary steps", file: "internal/feature/workflow/redisstore/lua/graph.lua", pkg: pkg, test: test, says: violation,
			old: "then return not cleansUp(s) end", new: "then return false end",
		},
		{
			bug: "combination: a job is acknowledged before its record is stored", file: "internal/feature/tracking/track/recorder_outcome.go", pkg: pkg, test: test, says: violation,
			old: "	areRecorded := true\n", new: "	areRecorded := true\n	tickets = nil\n",
		},
	}
}
