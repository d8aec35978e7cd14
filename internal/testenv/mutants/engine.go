package main

// engineMutants break settlement, shutdown, isolation, ordering and flow control.
func engineMutants() []mutant {
	const pkg = "./core"
	return []mutant{
		{
			bug: "ack before the handler", file: "core/engine_routes.go", pkg: pkg, test: "TestShutdownTimeoutCancelsAndRequeues",
			old: "\te.ledger.endReceive(tasks)\n",
			new: "\te.ledger.endReceive(tasks)\n\tfor _, t := range tasks {\n\t\te.subscription.Load().source.Settle([]Settlement{{D: t.delivery, Verdict: VerdictDone}}, func(int, error) {})\n\t}\n",
		},
		{
			bug: "a batch in hand starts jobs of a revoked lane", file: "core/engine_fetcher.go", pkg: pkg, test: "TestJobOfALaneThatIsRevokedDuringItsReceiveIsRequeued",
			old: "\tf.holding = true\n",
			new: "",
		},
		{
			bug: "a Receive in progress overtakes a requeued job", file: "core/engine_sequencer.go", pkg: pkg, test: "TestJobThatArrivesWhileItsPredecessorIsRequeuedFollowsIt",
			old: "	s.requeuedKeys[q.key] = true\n", new: "",
		},
		{
			bug: "an ordered job joins a batch while its predecessor runs in another", file: "core/engine_sequencer.go", pkg: pkg, test: "TestBulkCallsKeepTheOrderOfAKey",
			old: "(q.active == 1 || q.batch == b)",
			new: "(q.active > 0 || q.batch == b)",
		},
		{
			bug: "a last attempt shares the error of its batch", file: "core/engine_batcher.go", pkg: pkg, test: "TestOneBadJobDoesNotKillItsBatch",
			old: "t.job.Attempt > 1 &&",
			new: "t.job.Attempt > 9 &&",
		},
		{
			bug: "an ordered job that waits loses its position", file: "core/engine_waitlist.go", pkg: pkg, test: "TestOrderedJobsWaitInPlace",
			old: "!t.staysInMemory() && t.waitsFor.postpones()", new: "t.waitsFor.postpones()",
		},
		{
			bug: "settle error swallowed", file: "core/engine_settler.go", pkg: pkg, test: "TestFailedSettlementIsRetriedWithoutRerunningTheHandler",
			old: "\t\t\tfailed = err\n\t\t\ts.retryLater(t, err)\n",
			new: "\t\t\tfinished = append(finished, t)\n",
		},
		{
			bug: "a failed settlement runs the handler again", file: "core/engine_routes.go", pkg: pkg, test: "TestFailedSettlementIsRetriedWithoutRerunningTheHandler",
			old: "\te.ledger.exemptFromGate(t)\n",
			new: "\te.ledger.exemptFromGate(t)\n\te.ledger.addUndecided(1)\n\te.runner.queue.push(slotWork{task: t})\n",
		},
		{
			bug: "dead letter written after the ack", file: "core/contract_deadsink.go", pkg: pkg, test: "TestDeadSinkStoresBeforeTheAck",
			old: "\terrs := s.settings.DeadSink.Store(ctx, records)\n",
			new: "\tfor _, t := range batch {\n\t\ts.source.Settle([]Settlement{{D: t.delivery, Verdict: VerdictDone}}, func(int, error) {})\n\t}\n\terrs := s.settings.DeadSink.Store(ctx, records)\n",
		},
		{
			bug: "a dead letter that the sink refused is dropped", file: "core/contract_deadsink.go", pkg: pkg, test: "TestDeadSinkStoresBeforeTheAck",
			old: "\t\t\ts.retryLater(t, err)\n\t\t\tcontinue\n",
			new: "",
		},
		{
			bug: "a requeue uses an attempt", file: "core/engine_settler.go", pkg: pkg, test: "TestGracefulShutdownFinishesRunningJobsAndRequeuesTheRest",
			old: "\t\tt.describeRelease(&out)",
			new: "\t\tt.job.Attempt++\n\t\tt.restoreBody = t.job.Append(nil)\n\t\tt.describeRelease(&out)",
		},
		{
			bug: "a shutdown cancels handlers at once", file: "core/engine_shutdown.go", pkg: pkg, test: "TestGracefulShutdownFinishesRunningJobsAndRequeuesTheRest",
			old: "\te.signals.draining.raise()\n",
			new: "\te.signals.draining.raise()\n\te.signals.cancelHandlers(ErrStopping)\n",
		},
		{
			bug: "WindDown cancels long jobs", file: "core/engine.go", pkg: pkg, test: "TestWindDownIgnoresShutdownTimeout",
			old: "\t\te.waitForHandlers(ctx)\n",
			new: "",
		},
		{
			bug: "a shutdown does not report unsettled jobs", file: "core/engine_shutdown.go", pkg: pkg, test: "TestShutdownDuringAnOutageListsUnsettledJobs",
			old: "\tcase len(unsettled) > 0:\n",
			new: "\tcase len(unsettled) > 1<<30:\n",
		},
		{
			bug: "isolation does not wait for other jobs", file: "core/engine_isolator.go", pkg: pkg, test: "TestIsolationCoversTheWholeOSProcess",
			old: "\tcase <-alone:\n",
			new: "\tdefault:\n_ = alone\n",
		},
		{
			bug: "fetching continues during isolation", file: "internal/engineapi/suspectgate/suspectgate.go", pkg: pkg, test: "TestIsolationCoversTheWholeOSProcess",
			old: "\tg.closedAt = time.Now()\n", new: "",
		},
		{
			bug: "recovery counts ignored", file: "core/engine_suspect.go", pkg: pkg, test: "TestPoisonJobIsDeadLettered/replicas_1/republishing",
			old: "found >= isolateAfter || found+t.recoveries >= isolateAfterWaits",
			new: "found >= 1<<30",
		},
		{
			bug: "one recovery causes isolation", file: "core/engine_suspect.go", pkg: pkg, test: "TestJobsRecoveredOnceAreNotIsolated",
			old: "\tisolateAfter = 2",
			new: "\tisolateAfter = 1",
		},
		{
			bug: "a recovered job waits in memory for the next crash", file: "core/engine_suspect.go", pkg: pkg, test: "TestJobsThatOnlyWaitedDuringTwoCrashesAreNoSuspects",
			old: "if t.found > 0 {", new: "if t.found > 9 {",
		},
		{
			bug: "postponing hides a poison job", file: "core/engine_suspect.go", pkg: pkg, test: "TestPoisonJobThatWaitsAfterEveryCrashIsDeadLettered",
			old: "recoveries := t.recoveries + t.found", new: "recoveries := t.found",
		},
		{
			bug: "isolation counts no crash", file: "core/engine_suspect.go", pkg: pkg, test: "TestPoisonJobIsDeadLettered/replicas_1/republishing",
			old: `	counted.Meta.setCount("crashes", t.job.Meta.Crashes()+1)`,
			new: `	counted.Meta.setCount("crashes", t.job.Meta.Crashes())`,
		},
		{
			bug: "the crash count is not restored after isolation", file: "core/engine_isolator.go", pkg: pkg, test: "TestShutdownDuringIsolationCountsNoCrash",
			old: "\tt.restoreBody = t.delivery.Body\n",
			new: "\tt.restoreBody = d.Body\n",
		},
		{
			bug: "a Charged copy counts another crash at each delivery", file: "core/engine_suspect.go", pkg: pkg, test: "TestCompletedIsolatedRunCountsNoCrash/retry/lanes",
			old: "t.delivery.Charged && t.found == 0",
			new: "t.delivery.Charged && t.found < 0",
		},
		{
			bug: "a disconnect counts as a crash", file: "core/engine_suspect.go", pkg: pkg, test: "TestDisconnectsDuringIsolationDoNotDeadLetter/upper_bound",
			old: "t.stale || t.restoreBody != nil",
			new: "false",
		},
		{
			bug: "the handler of a lost delivery is not cancelled", file: "core/engine_ownership.go", pkg: pkg, test: "TestResultOfALostDeliveryIsDroppedAndCounted",
			old: "l.cancel(jobrun.ErrLost)\n\t\treportLosses()", new: "reportLosses()",
		},
		{
			bug: "every second job of an ordering key is dropped", file: "core/engine_sequencer.go", pkg: "./core/drivertest", test: "TestTheBrokerInMemoryKeepsTheContractInEveryShape/lanes/jobs_of_one_key_run_one_after_the_other_and_in_order",
			old: "\tq.waiting = q.waiting[1:]\n",
			new: "\tq.waiting = q.waiting[min(2, len(q.waiting)):]\n",
		},
		{
			bug: "order within a key ignored", file: "core/engine_sequencer.go", pkg: "./core/drivertest", test: "TestTheBrokerInMemoryKeepsTheContractInEveryShape/lanes/jobs_of_one_key_run_one_after_the_other_and_in_order",
			old: "\tt.sequence.waiting = append(t.sequence.waiting, t)\n\treturn true\n",
			new: "\treturn false\n",
		},
		{
			bug: "a full engine goes on fetching", file: "core/internal/flow/budget.go", pkg: "./core", test: "TestSlowJobsAreNotPrefetched",
			old: "min(window-load.InFlight, max(",
			new: "min(window, max(",
		},
		{
			bug: "large quick jobs are fetched far ahead", file: "core/internal/flow/budget.go", pkg: "./core/internal/flow", test: "TestWindowAdaptsToJobDurationAndSize",
			old: "min(load.jobsWithin(fastLead), load.fastJobs())",
			new: "load.jobsWithin(fastLead)",
		},
		{
			bug: "paused engines fetch", file: "core/engine_health.go", pkg: pkg, test: "TestPausedEngineHoldsNoJobsAndIsReady",
			old: "return h.pausedLocked() || cmp.Or(h.pools...) != nil",
			new: "return cmp.Or(h.pools...) != nil",
		},
	}
}

// runnerMutants break handler execution and the retry policy.
func runnerMutants() []mutant {
	const pkg = "./core"
	return []mutant{
		{
			bug: "timeout not enforced", file: "core/engine_worker.go", pkg: pkg, test: "TestStuckHandlerLosesItsJobAndSlot",
			old: "\t\tr.setDeadlineLocked(r.started.Add(limit))\n",
			new: "",
		},
		{
			bug: "a stuck handler keeps its slot", file: "core/engine_worker_timeout.go", pkg: pkg, test: "TestStuckHandlerLosesItsJobAndSlot",
			old: "\t} else {\n\t\trunner.startWorker()\n\t}\n",
			new: "\t}\n",
		},
		{
			bug: "max_stuck ignored", file: "core/engine_worker_timeout.go", pkg: pkg, test: "TestTooManyStuckHandlersEndTheEngine/republishing",
			old: "stuck >= runner.settings.MaxStuck",
			new: "stuck >= 1<<30",
		},
		{
			bug: "a worker that Goexit ended keeps its slot", file: "core/engine_runner.go", pkg: pkg, test: "TestPanicUsesOneAttempt",
			old: "\t\tdefer r.removeWorker(w)\n\t\tw.loop()\n",
			new: "\t\tw.loop()\n\t\tr.removeWorker(w)\n",
		},
		{
			bug: "a listener's panic reaches the job", file: "core/engine_emitter.go", pkg: pkg, test: "TestListenerPanicChangesNoOutcome",
			old: "		if v := recover(); v != nil {\n", new: "		if v := any(nil); v != nil {\n",
		},
		{
			bug: "an attempt more than allowed", file: "core/engine_decision.go", pkg: "./core/drivertest", test: "TestTheBrokerInMemoryKeepsTheContractInEveryShape/republishing/a_job_that_always_fails_runs_no_more_often_than_it_may",
			old: "	if job.Attempt >= retry.Attempts(job) {", new: "	if job.Attempt > retry.Attempts(job) {",
		},
		{
			bug: "a deferral costs an attempt", file: "core/engine_decision.go", pkg: "./core/drivertest", test: "TestTheBrokerInMemoryKeepsTheContractInEveryShape/republishing/outcome:_a_deferred_job_keeps_its_attempt",
			old: `	next.Meta.setCount("deferred", n)`, new: "	next.Attempt++\n" + `	next.Meta.setCount("deferred", n)`,
		},
		{
			bug: "max_defers ignored", file: "core/engine_unregistered.go", pkg: pkg, test: "TestUnregisteredRetryIsABoundedBackoff/republishing",
			old: "	if !mayWait || job.Meta.Deferred() >= p.MaxDefers {", new: "	if !mayWait {",
		},
		{
			bug: "deadline ignored", file: "core/engine_decision.go", pkg: "./core/drivertest", test: "TestTheBrokerInMemoryKeepsTheContractInEveryShape/republishing/outcome:_a_passed_deadline_discards_the_job_unrun",
			old: "set && now.After(deadline)", new: "set && now.Before(deadline)",
		},
		{
			bug: "max_crashes ignored", file: "core/engine_decision.go", pkg: pkg, test: "TestPolicyEndsAJobAboveMaxCrashes",
			old: "	if job.Meta.Crashes() > p.MaxCrashes {", new: "	if job.Meta.Crashes() > 1<<20 {",
		},
		{
			bug: "jitter subtracts", file: "core/contract_retry.go", pkg: pkg, test: "TestDelaysSaturateInsteadOfOverflowing|TestDelayFollowsTheBackoffStrategy",
			old: "		delay += delay * p.Jitter", new: "		delay -= delay * p.Jitter",
		},
		{
			bug: "the delay is not capped", file: "core/contract_retry.go", pkg: pkg, test: "TestDelaysSaturateInsteadOfOverflowing",
			old: "	delay = min(delay, float64(p.MaxDelay))\n", new: "",
		},
	}
}
