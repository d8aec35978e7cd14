-- The operations with which an application adds, reads and changes its recorded jobs.

-- Returns each job's id, or the id of the job that it duplicates.
function operations.add(args)
	local function holder_of(job)
		if redis.call('HEXISTS', key('job', job.id), 'cancelled') == 1 then
			delete(job.id)
		end
		if state_of(job.id) then
			return job.id
		end
		local holder = job.dedup and redis.call('GET', key('dedup', job.dedup))
		if not holder or job.dedupMs then
			return holder
		end
		local state = state_of(holder)
		return state and not is_finished(state) and holder
	end

	local ids = {}
	for i, job in ipairs(args.jobs) do
		local holder = holder_of(job)
		ids[i] = holder or job.id
		if not holder then
			record_waiting(job, push_message(job))
		end
		if not holder and job.dedup then
			redis.call('SET', key('dedup', job.dedup), job.id, 'PX', whole(job.dedupMs or job.delay + unfinished_ms))
			if not job.dedupMs then
				redis.call('HSET', key('job', job.id), 'dedup', job.dedup)
			end
		end
	end
	return ids
end

-- Returns the server's time and the record of each id.
function operations.read(args)
	local records = {}
	for i, id in ipairs(args.ids) do
		records[i] = state_of(id) and redis.call('HGETALL', key('job', id)) or {}
	end
	return {now, records}
end

-- Returns JSON with the numbers of jobs by state. Those on another level than args.plainLevel are prioritized.
function operations.count(args)
	local counts, listed, filed = count_jobs(), 0, 0
	local function add_group(group)
		if group.level ~= args.plainLevel then
			filed = filed + group.stored_size
		end
	end
	for number, level in ipairs(level_names) do
		if level ~= args.plainLevel then
			listed = listed + redis.call('LLEN', ready_list(level))
			each_group(number * level_span, (number + 1) * level_span, true, add_group)
		end
	end
	each_group(resting, nil, true, add_group)
	-- The size of a large group includes its gaps.
	counts.prioritized = listed + math.min(filed, count_filed())
	counts.waiting = counts.waiting - counts.prioritized
	counts.completed = redis.call('ZCARD', key('completed'))
	counts.failed = redis.call('ZCARD', key('failed'))
	counts.isPaused = operations.is_paused() == 1
	return cjson.encode(counts)
end

-- Returns a range of the ids of the completed or the failed jobs.
function operations.list_finished(args)
	return redis.call(args.oldestFirst and 'ZRANGE' or 'ZREVRANGE', key(args.state), args.start, args.stop)
end

-- Returns the ids of the completed or the failed jobs that have ended before a time.
function operations.finished_before(args)
	return redis.call('ZRANGEBYSCORE', key(args.state), '-inf', '(' .. whole(args.time), 'LIMIT', 0, args.limit)
end

-- Returns a range of a job's log, and the number of its lines.
function operations.read_log(args)
	local lines = key('log', args.id)
	return {redis.call('LRANGE', lines, args.start, args.stop), redis.call('LLEN', lines)}
end

-- Returns 0 unless the job waits for its first run in the delay set.
function operations.reschedule(args)
	local body = redis.call('HGET', key('job', args.id), 'body')
	if not body or not redis.call('ZSCORE', key('delay'), body) then
		return 0
	end
	local due = now + args.delay
	redis.call('ZADD', key('delay'), due, body)
	wake_promoter(key('bell'), key('delay'), body, due)
	redis.call('HSET', key('job', args.id), 'dueAt', due)
	expire(args.id, args.delay)
	return 1
end

-- Queues a finished job again. Returns its former token, or nil if it is in another state.
function operations.retry(args)
	local record = key('job', args.job.id)
	local state, token = unpack(redis.call('HMGET', record, 'state', 'token'))
	if state ~= args.state then
		return false
	end
	redis.call('ZREM', key(state), args.job.id)
	redis.call('HDEL', record, 'cancelled', 'failedReason', 'finishedOn', 'processedOn', 'returnvalue', 'stalledCounter', unpack(args.reset))
	record_waiting(args.job, push_message(args.job))
	return token
end

-- Does what Driver.PauseQueue does.
function operations.pause(args)
	if args.paused then
		redis.call('SET', key('paused'), 1)
	else
		redis.call('DEL', key('paused'))
	end
	redis.call('DEL', key('bell'))
	for _ = 1, redis.call('ZCARD', key('consumers')) do
		redis.call('LPUSH', key('bell'), 0)
	end
	redis.call('PEXPIRE', key('bell'), 60000)
	return 1
end

function operations.is_paused()
	return redis.call('EXISTS', key('paused'))
end
