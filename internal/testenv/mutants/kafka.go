package main

// kafkaMutants are the mutants of the Kafka transport with consumer groups.
func kafkaMutants() []mutant {
	const dir, pkg = "transport/kafka/internal/", "./transport/kafka/internal/group"
	return []mutant{
		{
			bug: "Kafka: the commit skips an unfinished record", file: dir + "group/commit.go", pkg: pkg, test: "TestNextOwnerSkipsOffsetsFinishedAboveAStuckRecord",
			old: "Offset: p.progress.Base}", new: "Offset: p.progress.Top()}",
		},
		{
			bug: "Kafka: a record is finished after its revocation", file: dir + "group/settle.go", pkg: pkg, test: "TestRevocationCommitsDrainedJobsAndLateResultsAreStale",
			old: "\tif p.stale {\n\t\tdone(core.ErrStale)\n\t\treturn\n\t}\n", new: "",
		},
		{
			bug: "Kafka: finished offsets are not restored", file: dir + "group/restore.go", pkg: pkg, test: "TestNextOwnerSkipsOffsetsFinishedAboveAStuckRecord",
			old: "\tp.progress.Finished = meta.Finished\n", new: "",
		},
		{
			bug: "Kafka: a record is committed although its successor was not stored", file: dir + "group/settle.go", pkg: pkg, test: "TestMissingDeadLetterTopicLeavesTheJobUncommitted",
			old: "		if err != nil {\n			done(err)\n			return\n		}\n		s.finish(e, done)\n", new: "		s.finish(e, done)\n",
		},
		{
			bug: "Kafka: retention deletes the jobs of an expired group", file: dir + "retention/readers.go", pkg: "./transport/kafka", test: "TestOnlyOldRecordsThatEveryGroupHasFinishedAreDeleted",
			old: "r.addState(state, name, topic)", new: "_ = state",
		},
		{
			bug: "Kafka: a crash counts against the jobs behind a key", file: dir + "group/strict.go", pkg: pkg, test: "TestCrashIsNotCountedAgainstTheJobsBehindAKey",
			old: "e.crashes = p.crashes.RecordCount(e.record.Offset)", new: "",
		},
		{
			bug: "Kafka: a recreated topic resumes at the old offset", file: dir + "group/restore.go", pkg: pkg, test: "TestRecreatedTopicIsReadFromItsStart",
			old: "meta.TopicID != log.topicID && ", new: "meta.TopicID != meta.TopicID && ",
		},
		{
			bug: "Kafka: a crash is not counted", file: dir + "group/restore.go", pkg: pkg, test: "TestCrashCountsOnlyReservedRecordsAndShutdownNone",
			old: "p.crashes = offsets.AfterCrash(meta, c.At, log.end)", new: "p.crashes = offsets.AfterHandover(meta)",
		},
		{
			bug: "Kafka: a revocation does not wait for pending forwards", file: dir + "group/delay.go", pkg: pkg, test: "TestFinalCommitIncludesPendingForwards",
			old: "p.forwarding.Wait()", new: "_ = p",
		},
		{
			bug: "Kafka: the final commit keeps its dispatch limit", file: dir + "group/commit.go", pkg: pkg, test: "TestCrashCountsOnlyReservedRecordsAndShutdownNone",
			old: "\tcase final:\n", new: "\tcase false:\n",
		},
		{
			bug: "Kafka: a crash is counted for an isolated job that has not started", file: dir + "group/dispatch.go", pkg: pkg, test: "TestIsolatedJobCountsACrashOnlyIfItRan",
			old: "s.exclusive = e\n", new: "s.exclusive = e\np.crashes.SetInFlight(e.record.Offset, true)\np.requestCommit()\n",
		},
		{
			bug: "Kafka: records lost to retention are not logged", file: dir + "group/restore.go", pkg: pkg, test: "TestRetentionLossIsLoggedAtAssignment",
			old: "logError(\"retention deleted", new: "_ = fmt.Sprintf(\"retention deleted",
		},
		{
			bug: "Kafka: finished offsets overflow the commit metadata", file: dir + "group/backpressure.go", pkg: pkg, test: "TestFinishedOffsetsAlwaysFitTheMetadata",
			old: "p.progress.RangeBytes()+newRanges <= room", new: "newRanges > 0",
		},
		{
			bug: "Kafka: dispatch ignores the metadata limit", file: dir + "group/dispatch.go", pkg: pkg, test: "TestDispatchWaitsForRoomInTheMetadata",
			old: "!p.fitsMetadata(e)", new: "false",
		},
		{
			bug: "Kafka: records with a crash count are dispatched without a limit", file: dir + "group/dispatch.go", pkg: pkg, test: "TestSecondCrashBlamesFewJobs",
			old: "s.crashedInFlight >= s.maxCrashedInFlight()", new: "s.crashedInFlight < 0",
		},
		{
			bug: "Kafka: the dispatch limit covers many records with a crash count", file: dir + "group/reserve.go", pkg: pkg, test: "TestSecondCrashBlamesFewJobs",
			old: "min(p.dispatched+p.lookahead, p.crashes.Next(p.dispatched)+p.maxCrashedReserved())", new: "p.dispatched + max(p.lookahead, p.maxCrashedReserved())",
		},
		{
			bug: "Kafka: a missing due topic is not reported", file: dir + "topics/ensure.go", pkg: "./transport/kafka", test: "TestDeclareNoneRequiresOnlyTheJobDueAndStateTopics",
			old: "			needed = append(needed, t.Due(), t.State())\n", new: "",
		},
		{
			bug: "Kafka: the producer keeps the id of a deleted topic", file: dir + "producer/options.go", pkg: pkg, test: "TestRecreatedDeadLetterTopicNeedsNoRestart",
			old: "if errors.Is(err, kerr.UnknownTopicID) {", new: "if err != nil && err == nil {",
		},
		{
			bug: "Kafka: a retry keeps the original timestamp", file: dir + "message/message.go", pkg: pkg, test: "TestRetryKeepsKeyHeadersAndOrigin",
			old: "c := &kgo.Record{Key: r.Key, Value: body, Headers: UserHeaders(r.Headers)}\n	AddHeader(c, HeaderOrigin", new: "c := &kgo.Record{Key: r.Key, Value: body, Timestamp: r.Timestamp, Headers: UserHeaders(r.Headers)}\n	AddHeader(c, HeaderOrigin",
		},
		{
			bug: "Kafka: an in-place retry unblocks its key", file: dir + "group/strict.go", pkg: pkg, test: "TestRetryBlocksItsKeyAcrossACrash",
			old: "p.endFlight(e)\n", new: "p.endFlight(e)\np.unblockKey(e.key)\n",
		},
		{
			bug: "Kafka: in-place retries are not restored", file: dir + "group/restore.go", pkg: pkg, test: "TestRetryBlocksItsKeyAcrossACrash",
			old: "\tp.retries = meta.Retries.Below(end)\n", new: "",
		},
		{
			bug: "Kafka: a record is dispatched before its reservation is committed", file: dir + "group/dispatch.go", pkg: pkg, test: "TestDispatchWaitsForItsReservationCommit",
			old: "p.reserveRecords(e)\n", new: "p.reserveRecords(e)\nreturn e\n",
		},
		{
			bug: "Kafka: an isolated copy can run before its original is committed", file: dir + "topics/route.go", pkg: pkg, test: "TestIsolatedJobCountsACrashOnlyIfItRan",
			old: "time.Now().Add(PoisonDelay)", new: "time.Now()",
		},
		{
			bug: "Kafka: uncommitted forwards are unlimited", file: dir + "group/delay.go", pkg: pkg, test: "TestCrashDuplicatesFewForwards",
			old: "min(len(p.toForward), maxUncommittedForwards-p.uncommittedForwards)", new: "len(p.toForward)",
		},
		{
			bug: "Kafka: an isolated copy passes through a tier", file: dir + "topics/route.go", pkg: "./transport/kafka/internal/topics", test: "TestPoisonCopiesSkipTheTiers",
			old: "RouteDue(c, time.Now().Add(PoisonDelay))", new: "Route(c, time.Now().Add(PoisonDelay), PoisonDelay)",
		},
		{
			bug: "Kafka: isolation breaks strict order", file: dir + "group/isolate.go", pkg: pkg, test: "TestPoisonJobIsDeadLetteredInPlaceAndUnblocksItsKey",
			old: "\tp, previous, due :=", new: "if e.key != nil {\nreturn nil, notify.Result(func(done func(error)) { s.replace(e, s.cfg.IsolatedCopy(e.record, body), done) })\n}\np, previous, due :=",
		},
		{
			bug: "Kafka: in-place retries overflow the commit metadata", file: dir + "group/backpressure.go", pkg: pkg, test: "TestInPlaceRetriesAlwaysFitTheMetadata",
			old: "(offsetBytes+offsets.RetryBytes)*retries", new: "0*retries",
		},
		{
			bug: "Kafka: unfinished records below a truncation are skipped", file: dir + "group/offset_reset.go", pkg: pkg, test: "TestTruncationRerunsUnfinishedAndLaterRecords",
			old: "	q.progress.Truncate(end)\n", new: "	q.progress = new(partition).progress\n	q.progress.Base = end\n",
		},
		{
			bug: "Kafka: in-place retries below a truncation start over", file: dir + "group/offset_reset.go", pkg: pkg, test: "TestTruncationKeepsEarlierInPlaceRetries",
			old: "p.retries.Below(end)", new: "p.retries.Below(0)",
		},
		{
			bug: "Kafka: the size limit applies before compression", file: dir + "producer/sender.go", pkg: pkg, test: "TestSizeLimitsApplyAfterCompression",
			old: "		if isTooLarge(err) {", new: "		if isTooLarge(err) && r == nil {",
		},
		{
			bug: "Kafka: commits wait for the end of a rebalance", file: dir + "group/commit_request.go", pkg: pkg, test: "TestCommitsContinueWhileARebalanceWaitsForACrashedMember",
			old: "if m.source.cfg.NextProtocol {", new: "if true {",
		},
		{
			bug: "Kafka: the due topic stalls after a crash with full metadata", file: dir + "offsets/crashes.go", pkg: pkg, test: "TestDueTopicResumesAfterACrashWithFullMetadata",
			old: "return ok || len", new: "return ok && len(f.Records) < MaxCrashRecords || len",
		},
		{
			bug: "Kafka: only the first batch of a poll is loaded", file: dir + "group/dispatch.go", pkg: pkg, test: "TestFetchedRecordsAreLoadedInSmallBatches",
			old: "\t\tp.loadFetched(p.loadBatch())\n", new: "",
		},
		{
			bug: "Kafka: polling does not resume after a full partition is unassigned", file: dir + "group/rebalance.go", pkg: pkg, test: "TestPollingResumesWhenAFullPartitionIsUnassigned",
			old: "notify.Wake(m.wakePoll) // this", new: "// this",
		},
		{
			bug: "Kafka: an evicted member produces retries and dead letters", file: dir + "group/session.go", pkg: pkg, test: "TestEvictedMemberProducesNothing",
			old: "case p.member.mayBeEvictedLocked():", new: "case false:",
		},
		{
			bug: "Kafka: retry topics are not trimmed", file: dir + "group/commit.go", pkg: pkg, test: "TestFinishedRetriesAreDeleted",
			old: "p.kind != jobTopic && (snap.final", new: "p.kind == jobTopic && (snap.final",
		},
		{
			bug: "Kafka: a recreated topic is trimmed at the old offsets", file: dir + "group/trim.go", pkg: pkg, test: "TestRecreatedRetryTopicIsNotTrimmed",
			old: "ids[p.topic] != p.topicID", new: "ids == nil",
		},
		{
			bug: "Kafka: the shared fetch skips records", file: dir + "group/idle_poll.go", pkg: pkg, test: "TestSharedFetchIsIgnoredUnlessItContinuesThePartition",
			old: " || p.next != at.Offset", new: "",
		},
		{
			bug: "Kafka: a published job goes to another program's topic", file: "transport/kafka/publisher.go", pkg: "./transport/kafka", test: "TestPublishedJobsStayOutOfAForeignTopicAndKeepTheirOrder",
			old: "r.Topic = p.cfg.Inbox()", new: "r.Topic = p.cfg.Topic",
		},
		{
			bug: "Kafka: an envelope in another program's topic is trusted", file: dir + "group/entry.go", pkg: "./transport/kafka", test: "TestForeignMessageSurvivesARetryADeadLetterAndAReplay/relaxed",
			old: "	d.Foreign = e.foreign\n", new: "",
		},
		{
			bug: "Kafka: a static member keeps the assignment of its old topics", file: dir + "group/source.go", pkg: "./transport/kafka", test: "TestChangedListAppliesWhileOtherWorkersRun/classic",
			old: "if s.hasOutdatedAssignment(ctx, info) {", new: "if false {",
		},
		{
			bug: "Kafka: a refused commit is repeated unchanged", file: dir + "group/commit_refusal.go", pkg: pkg, test: "TestCommitsFitTheLimitsOfTheBroker",
			old: "		s.metadataLimit.Refuse(len(snap.metadata))\n", new: "",
		},
		{
			bug: "Kafka: the offset of a quiet partition expires", file: dir + "group/commit.go", pkg: pkg, test: "TestOffsetsOfAQuietPartitionOutlastACrash",
			old: "if p.dirty || refreshes {", new: "if p.dirty {", says: "received finished, want new",
		},
		{
			bug: "Kafka: a refresh raises the dispatch limit", file: dir + "group/commit.go", pkg: pkg, test: "TestARefreshedOffsetCountsNoCrashAgainstWaitingJobs",
			old: "case !p.dirty:", new: "case false:",
		},
		{
			bug: "Kafka: a partition is revoked under its running jobs", file: dir + "group/postpone.go", pkg: pkg, test: "TestANewMemberStopsNoJobWhileALongOneRuns",
			old: "p.inFlight > 0 &&", new: "p.inFlight < 0 &&",
		},
		{
			bug: "Kafka: a static member keeps the assignment of its old queue", file: dir + "group/join.go", pkg: "./transport/kafka", test: "TestAStaticMemberFollowsItsProcessToAnotherQueue",
			old: `s.cfg.InstanceID == "" ||`, new: "s.cfg.OwnsJobTopic() ||",
		},
		{
			bug: "Kafka: remembered offsets apply to a recreated topic", file: dir + "queue/remembered.go", pkg: "./transport/kafka", test: "TestRememberedOffsetsReplaceExpiredOnes",
			old: "topic.ID != existing[name].ID.String()", new: `topic.ID == ""`,
		},
		{
			bug: "Kafka: a final commit confirms the assignment", file: dir + "group/session.go", pkg: pkg, test: "TestFinalCommitDoesNotConfirmTheAssignment",
			old: "s.confirmAssigned(p, f)", new: "f(nil)",
		},
	}
}
