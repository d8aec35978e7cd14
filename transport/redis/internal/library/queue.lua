-- The operations of a library that keeps no records.

-- Returns JSON with the numbers of waiting, delayed and active jobs.
function operations.count()
	return cjson.encode(count_jobs())
end

-- Returns the jobs that may have waited longest: the next of each list, of the delay set and of up to 1,000 keys.
function operations.fronts()
	local bodies = filed_bodies({kind = 'waiting', limit = 1000, per_key = 1, forwards = true})
	for _, level in ipairs(level_names) do
		bodies[#bodies + 1] = listed_bodies({level = level, limit = 1, forwards = true})[1]
	end
	bodies[#bodies + 1] = scheduled_bodies({kind = 'waiting', limit = 1, forwards = true})[1]
	return bodies
end

-- Deletes the waiting and delayed jobs, and returns their number. An ordering key whose job runs stays taken.
function operations.clear()
	local counts = count_jobs()
	redis.call('UNLINK', key('delay'), unpack(ready_lists()))
	if count_filed() > 0 then
		redis.call('ZREMRANGEBYSCORE', keyed.turns, '-inf', '(' .. in_flight)
		redis.call('UNLINK', keyed.jobs, keyed.ranges, keyed.large, keyed.held, keyed.blocked)
	end
	return counts.waiting + counts.delayed
end

-- Returns the names of the prefix's queues that may have jobs, some of them several times; see keyspace.QueueOf.
function operations.queues()
	local names = {}
	for _, kind in ipairs({'ready', 'delay', 'members'}) do
		local start = ARGV[1] .. ':' .. kind .. ':'
		local pattern = string.gsub(start, '%p', '\\%0') .. '*'
		for _, found in ipairs(redis.call('KEYS', pattern)) do
			local name = string.gsub(string.sub(found, #start + 1), ':keys:%l+$', '')
			local queue, level = string.match(name, '^(.*):(%l+)$')
			if kind == 'ready' and levels[level] then
				name = queue
			end
			names[#names + 1] = string.match(name, '^{(.*)}$') or name
		end
	end
	return names
end
