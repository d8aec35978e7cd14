package main

// engineMutants break settlement, shutdown, isolation, ordering and flow control.
func engineMutants() []mutant {
	const pkg = "./core"
	return []mutant{
		{
			bug: "ack before the handler", file: "core/worker.go", pkg: pkg, test: "TestShutdownTimeoutCancelsAndRequeues",
			old: "	w.begin(t)\n	exited := true\n",
			new: "	w.e.source.Settle([]Settlement{{D: t.d, Verdict: VerdictDone}}, func(int, error) {})\n	w.begin(t)\n	exited := true\n",
		},
		{
			bug: "a batch in hand overtakes the jobs that a rebalance requeued", file: "core/fetch.go", pkg: pkg, test: "TestBatchFetchedDuringARevocationKeepsItsOrder",
			old: "e.releaseRevokedLocked(tasks)", new: "tasks",
		},
		{
			bug: "an ordered job joins a batch while its predecessor runs in another", file: "core/sequencer_bulk.go", pkg: pkg, test: "TestBulkCallsKeepTheOrderOfAKey",
			old: "(l.active == 1 || l.batch == b)", new: "(l.active > 0 || l.batch == b)",
		},
		{
			bug: "a last attempt shares the error of its batch", file: "core/batcher.go", pkg: pkg, test: "TestOneBadJobDoesNotKillItsBatch",
			old: "kind == nil || t.job.Attempt > 1 &&", new: "kind == nil || t.job.Attempt > 9 &&",
		},
		{
			bug: "an ordered job that waits loses its place", file: "core/waitlist.go", pkg: pkg, test: "TestOrderedJobsWaitInPlace",
			old: "!t.ordered && t.waitsFor.postpones()", new: "t.waitsFor.postpones()",
		},
		{
			bug: "settle error swallowed", file: "core/settle.go", pkg: pkg, test: "TestFailedSettlementIsRetriedWithoutRerunningTheHandler",
			old: "			failed = err\n			s.retryLater(t, err)\n		}\n	}\n	s.e.leave(finished)",
			new: "			finished = append(finished, t)\n		}\n	}\n	s.e.leave(finished)",
		},
		{
			bug: "a failed settlement runs the handler again", file: "core/settle.go", pkg: pkg, test: "TestFailedSettlementIsRetriedWithoutRerunningTheHandler",
			old: "			return\n		}\n		s.add(t)\n	})",
			new: "			return\n		}\n		s.e.undecided.Add(1)\n		s.e.queue.push(t)\n	})",
		},
		{
			bug: "dead letter written after the ack", file: "core/deadsink.go", pkg: pkg, test: "TestDeadSinkStoresBeforeTheAck",
			old: "	errs := s.e.cfg.DeadSink.Store(ctx, records)\n",
			new: "	for _, t := range batch {\n		s.e.source.Settle([]Settlement{{D: t.d, Verdict: VerdictDone}}, func(int, error) {})\n	}\n	errs := s.e.cfg.DeadSink.Store(ctx, records)\n",
		},
		{
			bug: "a dead letter that the sink refused is dropped", file: "core/deadsink.go", pkg: pkg, test: "TestDeadSinkStoresBeforeTheAck",
			old: "			failed = errs[i]\n			s.retryLater(t, errs[i])\n			continue\n",
			new: "			failed = errs[i]\n",
		},
		{
			bug: "a requeue uses an attempt", file: "core/settle.go", pkg: pkg, test: "TestGracefulShutdownFinishesRunningJobsAndRequeuesTheRest",
			old: "		if !t.d.Charged { // a Charged",
			new: "		t.job.Attempt++\n		t.restoreBody = t.job.Append(nil)\n		if !t.d.Charged { // a Charged",
		},
		{
			bug: "a shutdown cancels handlers at once", file: "core/shutdown.go", pkg: pkg, test: "TestGracefulShutdownFinishesRunningJobsAndRequeuesTheRest",
			old: "	if !e.waitDecided(e.cfg.ShutdownTimeout, 0) {\n",
			new: "	if e.cancelHandlers(ErrStopping); !e.waitDecided(e.cfg.ShutdownTimeout, 0) {\n",
		},
		{
			bug: "WindDown cancels long jobs", file: "core/engine.go", pkg: pkg, test: "TestWindDownIgnoresShutdownTimeout",
			old: "			e.windDown(ctx, stopFetch)\n", new: "",
		},
		{
			bug: "a shutdown does not report unsettled jobs", file: "core/shutdown.go", pkg: pkg, test: "TestShutdownDuringAnOutageListsUnsettledJobs",
			old: "	case err != nil && len(left) > 0:\n",
			new: "	case err != nil && len(left) > 1<<30:\n",
		},
		{
			bug: "isolation does not wait for other jobs", file: "core/isolation.go", pkg: pkg, test: "TestIsolationCoversTheWholeOSProcess",
			old: "	if !notify.Wait(ctx, alone) || t.isLost() {\n",
			new: "	if t.isLost() {\n",
		},
		{
			bug: "fetching continues during isolation", file: "core/gate.go", pkg: pkg, test: "TestIsolationCoversTheWholeOSProcess",
			old: "	g.closed = true\n", new: "",
		},
		{
			bug: "recovery counts ignored", file: "core/isolation.go", pkg: pkg, test: "TestPoisonJobIsDeadLettered/replicas_1/republishing",
			old: "return t.restoreBody != nil || t.d.Found.N >= isolateAfter ||",
			new: "return t.restoreBody != nil || t.d.Found.N >= 1<<30 ||",
		},
		{
			bug: "one recovery causes isolation", file: "core/isolation.go", pkg: pkg, test: "TestJobsRecoveredOnceAreNotIsolated",
			old: "const isolateAfter = 2", new: "const isolateAfter = 1",
		},
		{
			bug: "isolation counts no crash", file: "core/isolation.go", pkg: pkg, test: "TestPoisonJobIsDeadLettered/replicas_1/republishing",
			old: `	counted.Meta.setCount("crashes", t.job.Meta.Crashes()+1)`,
			new: `	counted.Meta.setCount("crashes", t.job.Meta.Crashes())`,
		},
		{
			bug: "the crash count is not restored after isolation", file: "core/isolation.go", pkg: pkg, test: "TestShutdownDuringIsolationCountsNoCrash",
			old: "		t.restoreBody = t.d.Body\n", new: "		t.restoreBody = d.Body\n",
		},
		{
			bug: "a Charged copy counts another crash at each delivery", file: "core/decode.go", pkg: pkg, test: "TestCompletedIsolatedRunCountsNoCrash/retry/lanes",
			old: "	if d.Charged && d.Found.N == 0 ||", new: "	if",
		},
		{
			bug: "a disconnect counts as a crash", file: "core/isolation.go", pkg: pkg, test: "TestDisconnectsDuringIsolationDoNotDeadLetter/upper_bound",
			old: "	if t.restoreBody != nil && t.isLost() {\n", new: "	if false {\n",
		},
		{
			bug: "the handler of a lost delivery is not cancelled", file: "core/ownership.go", pkg: pkg, test: "TestResultOfALostDeliveryIsDroppedAndCounted",
			old: "		l.cancel(ErrLost)\n", new: "		_ = l.cancel\n",
		},
		{
			bug: "every second job of an ordering key is dropped", file: "core/sequencer.go", pkg: "./core/drivertest", test: "TestTheBrokerInMemoryKeepsTheContractInEveryShape/lanes/jobs_of_one_key_run_one_after_the_other_and_in_order",
			old: "	next = l.waiting[0] // before Delete moves the others down\n	l.waiting = slices.Delete(l.waiting, 0, 1)\n",
			new: "	l.waiting = slices.Delete(l.waiting, 0, 1)\n	next = l.waiting[:1][0]\n",
		},
		{
			bug: "order within a key ignored", file: "core/sequencer.go", pkg: "./core/drivertest", test: "TestTheBrokerInMemoryKeepsTheContractInEveryShape/lanes/jobs_of_one_key_run_one_after_the_other_and_in_order",
			old: "	l.waiting = append(l.waiting, t)\n	return false\n", new: "	return true\n",
		},
		{
			bug: "a full engine goes on fetching", file: "core/window.go", pkg: "./core", test: "TestSlowJobsAreNotPrefetched",
			old: "	return min(window-e.inFlight, max(", new: "	return min(window, max(",
		},
		{
			bug: "large quick jobs are fetched far ahead", file: "core/window.go", pkg: pkg, test: "TestWindowAdaptsToJobDurationAndSize",
			old: "fast := min(within(fastLead), fastBytes/max(e.bodySize, 1))", new: "fast := within(fastLead)",
		},
		{
			bug: "paused engines fetch", file: "core/fetch.go", pkg: pkg, test: "TestPausedEngineHoldsNoJobsAndIsReady",
			old: "		if closed || paused {\n", new: "		if closed {\n",
		},
	}
}

// runnerMutants break handler execution and the retry policy.
func runnerMutants() []mutant {
	const pkg = "./core"
	return []mutant{
		{
			bug: "timeout not enforced", file: "core/worker.go", pkg: pkg, test: "TestB43_StuckHandlerLosesItsJobAndSlot",
			old: "		t.setDeadlineLocked(t.started.Add(t.limit))\n", new: "",
		},
		{
			bug: "a stuck handler keeps its slot", file: "core/timeout.go", pkg: pkg, test: "TestB43_StuckHandlerLosesItsJobAndSlot",
			old: "	} else {\n		e.startWorker()\n	}\n	w.leave()\n", new: "	}\n	w.leave()\n",
		},
		{
			bug: "max_stuck ignored", file: "core/timeout.go", pkg: pkg, test: "TestB43_TooManyStuckHandlersEndTheEngine/republishing",
			old: "	if int(stuck) >= e.cfg.MaxStuck {", new: "	if int(stuck) >= 1<<30 {",
		},
		{
			bug: "a worker that Goexit ended keeps its slot", file: "core/worker.go", pkg: pkg, test: "TestB44_PanicUsesOneAttempt",
			old: "		defer w.leave() // also after runtime.Goexit\n		w.loop()\n", new: "		w.loop()\n		w.leave()\n",
		},
		{
			bug: "a listener's panic reaches the job", file: "core/emit.go", pkg: pkg, test: "TestB44_ListenerPanicChangesNoOutcome",
			old: "		if v := recover(); v != nil {\n", new: "		if v := any(nil); v != nil {\n",
		},
		{
			bug: "an attempt more than allowed", file: "core/decision.go", pkg: "./core/drivertest", test: "TestTheBrokerInMemoryKeepsTheContractInEveryShape/republishing/a_job_that_always_fails_runs_no_more_often_than_it_may",
			old: "	if job.Attempt >= retry.Attempts(job) {", new: "	if job.Attempt > retry.Attempts(job) {",
		},
		{
			bug: "a deferral costs an attempt", file: "core/decision.go", pkg: "./core/drivertest", test: "TestTheBrokerInMemoryKeepsTheContractInEveryShape/republishing/outcome:_a_deferred_job_keeps_its_attempt",
			old: `	next.Meta.setCount("deferred", n)`, new: "	next.Attempt++\n" + `	next.Meta.setCount("deferred", n)`,
		},
		{
			bug: "max_defers ignored", file: "core/decision.go", pkg: pkg, test: "TestB38_UnregisteredRetryIsABoundedBackoff/republishing",
			old: "	if p.RetryUnregistered && job.Meta.Deferred() < p.MaxDefers {", new: "	if p.RetryUnregistered {",
		},
		{
			bug: "deadline ignored", file: "core/decision.go", pkg: "./core/drivertest", test: "TestTheBrokerInMemoryKeepsTheContractInEveryShape/republishing/outcome:_a_passed_deadline_discards_the_job_unrun",
			old: "set && now.After(deadline)", new: "set && now.Before(deadline)",
		},
		{
			bug: "max_crashes ignored", file: "core/decision.go", pkg: pkg, test: "TestPoisonJobIsDeadLettered/replicas_1/republishing",
			old: "	if job.Meta.Crashes() > p.MaxCrashes {", new: "	if job.Meta.Crashes() > 1<<20 {",
		},
		{
			bug: "jitter subtracts", file: "core/retry.go", pkg: pkg, test: "TestB41_DelaysSaturateInsteadOfOverflowing|TestDelayFollowsTheBackoffStrategy",
			old: "		delay += delay * p.Jitter", new: "		delay -= delay * p.Jitter",
		},
		{
			bug: "the delay is not capped", file: "core/retry.go", pkg: pkg, test: "TestB41_DelaysSaturateInsteadOfOverflowing",
			old: "	delay = min(delay, float64(p.MaxDelay))\n", new: "",
		},
	}
}
