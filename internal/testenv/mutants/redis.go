package main

// redisMutants are bugs of the Redis transport, most of them in its scripts.
func redisMutants() []mutant {
	const pkg = "./transport/redis"
	return []mutant{
		{
			bug: "Redis: a repeated settlement writes nothing to wait for", file: "transport/redis/internal/script/settle.lua", pkg: pkg, test: "TestRepeatedSettleOnANewConnectionWaitsForReplicas",
			old: "		redis.call('SET', sequence, last)\n", new: "",
		},
		{
			bug: "Redis: a queue recovers the jobs of one with a longer name", file: "transport/redis/internal/lease/recover.go", pkg: pkg, test: "TestQueueLeavesJobsOfALongerNameAlone",
			old: " || k.OfLongerQueue(id)", new: "",
		},
		{
			bug: "Redis: LREM removes every identical job", file: "transport/redis/internal/script/settle.lua", pkg: pkg, test: "TestSettleIdenticalJobs",
			old: "	codes[#codes + 1] = redis.call('LREM', processing, -1, ARGV[first + i - 1]) == 1 and '1' or '0'\n",
			new: "	codes[#codes + 1] = redis.call('LREM', processing, 0, ARGV[first + i - 1]) >= 1 and '1' or '0'\n",
		},
		{
			bug: "Redis: lost reply applied twice", file: "transport/redis/internal/script/settle.lua", pkg: pkg, test: "TestSettleIsNotAppliedTwiceWhenItsReplyIsLost",
			old: "	if tonumber(n) >= number then\n", new: "	if tonumber(n) > number then\n",
		},
		{
			bug: "Redis: retry acked though it could not be stored", file: "transport/redis/internal/script/settle.lua", pkg: pkg, test: "TestSettleKeepsAJobWhoseOutcomeCannotBeStored",
			old: "		redis.call('RPUSH', processing, body)\n		last_error = err or last_error\n		return code\n",
			new: "		last_error = err or last_error\n		return code\n",
		},
		{
			bug: "Redis: a lost consumer still settles", file: "transport/redis/internal/script/settle.lua", pkg: pkg, test: "TestAConsumerSettlesOnlyWhileItOwnsItsLease|TestStaleSettlementChangesNothing",
			old: "	return 'LOST'\n", new: "	redis.call('EXISTS', leases)\n",
		},
		{
			bug: "Redis: recovery counts no crash", file: "transport/redis/internal/script/recover.lua", pkg: pkg, test: "TestRecoveryRequeuesInOrderAndCountsCrashes",
			old: "			try('HINCRBY', crashes, redis.sha1hex(job), 1)\n", new: "			try('HINCRBY', crashes, redis.sha1hex(job), 0)\n",
		},
		{
			bug: "Redis: leases are not renewed", file: "transport/redis/internal/script/renew.lua", pkg: pkg, test: "TestConformance/redis/a_long_job_of_a_live_worker_is_not_taken_away",
			old: "local changed, err = try('ZADD', KEYS[1], 'XX', 'CH', math.floor(now / 1000) + ARGV[2], ARGV[1])\n",
			new: "local changed, err = 1, nil\n",
		},
		{
			bug: "Redis: recovered jobs go to the end", file: "transport/redis/internal/script/recover.lua", pkg: pkg, test: "TestRecoveryRequeuesInOrderAndCountsCrashes",
			old: "redis.call('RPUSH', ready, unpack(part))", new: "redis.call('LPUSH', ready, unpack(part))",
		},
		{
			bug: "Redis: delayed jobs are promoted early", file: "transport/redis/internal/script/promote.lua", pkg: pkg, test: "TestDelayedJobsRunInTheOrderOfTheirDueTimesAndNeverEarly",
			old: "string.format('%.3f', now / unit)", new: "string.format('%.3f', now / unit + 200)",
		},
		{
			bug: "Redis: a score in seconds is taken for milliseconds", file: "transport/redis/internal/script/promote.lua", pkg: pkg, test: "TestScoresInSecondsAreNeverPromotedEarly",
			old: "string.format('%.6f', now / 1000000)", new: "below_max_seconds",
		},
		{
			bug: "Redis: recovery puts an envelope into another program's list", file: "transport/redis/internal/lease/recover.go", pkg: pkg, test: "TestNoEnvelopeEntersTheKeysOfOtherPrograms",
			old: "k.ScriptRoutes()", new: "k.Routes",
		},
		{
			bug: "Redis: promotion leaves the job in the delay set", file: "transport/redis/internal/script/promote.lua", pkg: pkg, test: "TestTwoPromotersMoveEachDueJobOnce",
			old: "redis.call('ZREMRANGEBYRANK', KEYS[1], rank, rank + #due - 1)\n", new: "redis.call('ZREMRANGEBYRANK', KEYS[1], rank + 1, rank + #due - 1)\n",
		},
		{
			bug: "Redis: the dead-letter cap is ignored", file: "transport/redis/internal/script/lib.lua", pkg: pkg, test: "TestFullDeadListFollowsItsOnFullPolicy",
			old: "		return 'F'\n", new: "		cap = 0\n",
		},
		{
			bug: "Redis: isolation does not store the crash count", file: "transport/redis/internal/script/settle.lua", pkg: pkg, test: "TestIsolateReplacesTheBodyInOneStep",
			old: "	i = function(next) return push('LPUSH', processing, next) end,\n",
			new: "	i = function(next, _) return push('LPUSH', processing, string.reverse(next)) end,\n",
		},
		{
			bug: "Redis: a due or recovered job forgets its priority", file: "transport/redis/internal/script/lib.lua", pkg: pkg, test: "TestPromotionKeepsPriorities|TestRecoveryKeepsPriorities",
			old: "		local level = #by_level > 1 and level_of(body) or 1\n", new: "		local level = #by_level > 1 and 4 or 1\n",
		},
		{
			bug: "Redis: a released job goes to the normal list", file: "transport/redis/internal/script/settle.lua", pkg: pkg, test: "TestRequeueKeepsPriorities",
			old: "push('RPUSH', KEYS[ready + list], next)", new: "push('RPUSH', KEYS[#KEYS - 1], next)",
		},
		{
			bug: "Redis: an idle source blocks although a priority list has a job", file: "transport/redis/internal/claim/tracking.go", pkg: pkg, test: "TestSourceFindsAPriorityJobThatArrivesBeforeItTracksTheLists",
			old: "	return n > 0, err\n", new: "	return n < 0, err\n",
		},
		{
			bug: "Redis: an idle source becomes ready only after BLMOVE returns", file: "transport/redis/internal/claim/receiver.go", pkg: pkg, test: "TestIdleWorkerIsReadyAfterARestart",
			old: "			r.health.Report(health.Fetch, nil)\n", new: "",
		},
		{
			bug: "Redis: consumers of other lists are recovered", file: "transport/redis/internal/keyspace/keys.go", pkg: pkg, test: "TestRecoverySkipsConsumersOfOtherReadyLists",
			old: "	return strings.TrimPrefix(k.IDSuffix, \"~\") == suffix\n", new: "	return len(suffix) >= 0\n",
		},
	}
}
