package main

// guaranteeMutants covers slow stores, the last check of a suspect, priorities across hosts and revoked logins.
func guaranteeMutants() []mutant {
	const combination, violation = "./integration/combination", `rule "`
	return []mutant{
		{
			bug: "guarantees: heartbeats stop while the poll of the overrides fails", file: "internal/feature/fleet/agent.go",
			pkg: "./internal/feature/fleet", test: "TestHeartbeatsGoOnWhileOnlyRenewalsGetAConnection", says: "the host is lost",
			old: "to store) error {\n", new: "to store) error {\n\tif a.failing.Load() {\n\t\treturn nil\n\t}\n",
		},
		{
			bug: "guarantees: a slow store counts as down", file: "internal/feature/tracking/track/recorder_stage.go", pkg: combination, test: "TestVirtualClock/slow", says: violation,
			old: "!h.required && h.recorder.health.lookups.Outage() >= outageWait\n", new: "!h.required && (h.recorder.health.isSlow() || h.recorder.health.lookups.Outage() >= outageWait)\n",
		},
		{
			bug: "guarantees: a suspect starts on its first admission", file: "core/engine_admitter_batch.go", pkg: "./core", test: "TestASuspectThatIsStoppedWhileItWaitsDoesNotRun",
			old: "time.Since(t.admittedAt) <= admissionTTL", new: "time.Since(t.admittedAt) <= maxWait",
		},
		{
			bug: "guarantees: a token goes to the host that asks first", file: "internal/feature/ratelimit/ratelimit.go",
			pkg: "./integration/features", test: "TestACriticalJobGetsOneOfTheNextThreeTurnsOfASharedLimit/rate/Redis", says: "waited for",
			old: "if l.hasPriorities {", new: "if !l.hasPriorities {",
		},
		{
			bug: "guarantees: hosts take turns with permits whatever their jobs", file: "internal/feature/concurrency/stage.go",
			pkg: "./integration/features", test: "TestACriticalJobGetsOneOfTheNextThreeTurnsOfASharedLimit/concurrency/Redis", says: "waited for",
			old: "if l.hasPriorities {", new: "if !l.hasPriorities {",
		},
		{
			bug: "guarantees: a late signal is accepted in silence", file: "internal/feature/workflow/signal_late.go",
			pkg: "./internal/feature/workflow", test: "TestWorkflowsObeyTheirAuthorsRules/memory", says: "a signal for a lost race says so",
			old: "if !isLost || wasInTime {", new: "if !isLost || !wasInTime {",
		},
		{
			bug: "guarantees: the sessions of a dropped role stay in use", file: "internal/pgsql/pgxdb/pgxdb.go",
			pkg: "./integration/outage", test: "TestWorkGoesOnWithANewUserAfterTheOldOneIsRevoked/PostgreSQL$",
			old: "config.BeforeConnect, func() { s.pool.Reset() })", new: "config.BeforeConnect, func() {})",
		},
	}
}
