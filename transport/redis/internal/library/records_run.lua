-- The operations with which a worker records the run of a job.

-- Returns "removed", "paused", "unknown" if it needs the body for a new record, or the record without its body.
function operations.start(args)
	-- The DEL comes first because a server with full memory lets a script go on that has already written.
	if redis.call('DEL', key('removed', args.token)) == 1 then
		return 'removed'
	end
	if redis.call('EXISTS', key('paused')) == 1 then
		return 'paused'
	end
	local record = key('job', args.id)
	local state, token, run = unpack(redis.call('HMGET', record, 'state', 'token', 'run'))
	if token ~= args.token or is_finished(state) then
		if not args.body then
			return 'unknown'
		end
		delete(args.id)
		redis.call('HSET', record, 'token', args.token, 'body', args.body, 'timestamp', now)
		state = 'waiting'
	end
	local has_stalled = run ~= args.run and state == 'active'
	if has_stalled then
		redis.call('HINCRBY', record, 'stalledCounter', 1)
	end
	if run ~= args.run then
		redis.call('HINCRBY', record, 'attemptsStarted', 1)
		redis.call('HSET', record, 'state', 'active', 'run', args.run, 'processedOn', now)
		expire(args.id, 0)
	end
	local fields = {'wasActive', has_stalled and '1' or ''}
	for _, name in ipairs(redis.call('HKEYS', record)) do
		if name ~= 'body' then
			table.insert(fields, name)
			table.insert(fields, redis.call('HGET', record, name))
		end
	end
	return fields
end

-- apply_retention deletes the oldest records of a set, and returns their tokens.
local function apply_retention(finished, keep)
	local surplus = tonumber(keep.count) and redis.call('ZCARD', finished) - keep.count or 0
	local outdated = tonumber(keep.age) and redis.call('ZCOUNT', finished, '-inf', now - keep.age * 1000) or 0
	local count = math.min(math.max(surplus, outdated), tonumber(keep.limit) or 1000)
	local tokens = {}
	if count < 1 then
		return tokens
	end
	for _, id in ipairs(redis.call('ZRANGE', finished, 0, math.floor(count) - 1)) do
		table.insert(tokens, redis.call('HGET', key('job', id), 'token') or '')
		delete(id)
	end
	return tokens
end

-- Stores the end of a run. Returns the tokens of the earlier jobs that the retention has removed.
function operations.finish(args)
	local record = key('job', args.id)
	local run, is_cancelled = unpack(redis.call('HMGET', record, 'run', 'cancelled'))
	if run ~= args.run then
		return {}
	end
	if is_cancelled and args.state == 'waiting' then
		-- The host discards the retry of a cancelled job.
		delete(args.id)
		return {}
	end
	redis.call('PERSIST', record)
	redis.call('HSET', record, 'state', args.state, unpack(args.fields))
	if args.state == 'waiting' then
		redis.call('HSET', record, 'dueAt', now + args.delay)
		expire(args.id, args.delay)
		return {}
	end
	free_deduplication(args.id)
	if args.keep.count == 0 then
		delete(args.id)
		return {}
	end
	redis.call('PERSIST', key('log', args.id))
	redis.call('ZADD', key(args.state), string.format('%.3f', now_us / 1000), args.id)
	return apply_retention(key(args.state), args.keep)
end

-- Sets a field of a record. Returns 0 if there is no record.
function operations.update(args)
	if redis.call('EXISTS', key('job', args.id)) == 0 then
		return 0
	end
	redis.call('HSET', key('job', args.id), args.field, args.value)
	return 1
end

-- Returns the number of lines, or 0 if there is no record.
function operations.log(args)
	local ttl = redis.call('PTTL', key('job', args.id))
	if ttl == -2 then
		return 0
	end
	local lines = key('log', args.id)
	redis.call('RPUSH', lines, args.line)
	if args.keep then
		redis.call('LTRIM', lines, -args.keep, -1)
	end
	if ttl > 0 then
		redis.call('PEXPIRE', lines, whole(ttl))
	end
	return redis.call('LLEN', lines)
end
