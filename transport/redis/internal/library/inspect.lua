-- Counts and lists the jobs of a queue by the rules of Driver.Inspect. A due job is waiting, also while no
-- host moves it to a ready list. The first job of a resting ordering key is delayed.
local now = math.floor(now_us / 1000)
local page_size = 500
local level_names = {'critical', 'high', 'medium', 'normal', 'low'}

local function ready_list(level)
	return key('ready', level ~= 'normal' and level or nil)
end

local function ready_lists()
	local lists = {}
	for i, level in ipairs(level_names) do
		lists[i] = ready_list(level)
	end
	return lists
end

-- score_ranges returns the parts of the delay set with the waiting or the delayed jobs: in seconds, and in milliseconds.
local function score_ranges(kind)
	local seconds = string.format('%.3f', now / 1000)
	if kind == 'delayed' then
		return {{low = '(' .. seconds, high = below_max_seconds}, {low = '(' .. whole(now), high = '+inf'}}
	end
	return {{low = '-inf', high = seconds}, {low = max_seconds, high = now}}
end

local function count_scheduled(kind)
	local count = 0
	for _, range in ipairs(score_ranges(kind)) do
		count = count + redis.call('ZCOUNT', key('delay'), range.low, range.high)
	end
	return count
end

local function count_claimed()
	local count = 0
	for _, consumer in ipairs(redis.call('SMEMBERS', key('members'))) do
		count = count + redis.call('LLEN', key('processing', consumer))
	end
	return count
end

-- A user without access to the key has no keyed queue.
local function count_filed()
	return try('HLEN', keyed.jobs) or 0
end

local function reversed(list)
	local result = {}
	for i = #list, 1, -1 do
		result[#result + 1] = list[i]
	end
	return result
end

-- claimed_bodies returns the jobs that hosts have fetched, the oldest of each host first.
local function claimed_bodies()
	local bodies = {}
	for _, consumer in ipairs(redis.call('SMEMBERS', key('members'))) do
		local has_headers = string.sub(consumer, -5) == '~keys'
		for _, stored in ipairs(reversed(redis.call('LRANGE', key('processing', consumer), 0, -1))) do
			bodies[#bodies + 1] = has_headers and body_of(stored) or stored
		end
	end
	return bodies
end

-- each_group visits the groups with a score from low to below high, until visit returns true.
local function each_group(low, high, forwards, visit)
	if count_filed() == 0 then
		return
	end
	local from = redis.call('ZCOUNT', keyed.turns, '-inf', '(' .. whole(low))
	local size = redis.call('ZCOUNT', keyed.turns, whole(low), high and '(' .. whole(high) or in_flight)
	for passed = 0, size - 1, page_size do
		local count = math.min(page_size, size - passed)
		local rank = forwards and from + passed or from + size - passed - count
		local names = redis.call('ZRANGE', keyed.turns, rank, rank + count - 1)
		for _, group in ipairs(load_groups(forwards and names or reversed(names))) do
			group.level = level_names[level_of_mark(string.byte(group.name))]
			if visit(group) then
				return
			end
		end
	end
end

local function awaits_retry(group)
	if not has_hold(group.name) or is_in_flight(group.name) then
		return false
	end
	return tonumber(redis.call('ZSCORE', keyed.turns, group.name)) > resting + now
end

-- find_filed returns the fields and entries of filed jobs, key by key. A query has these members:
--   kind      waiting or delayed
--   level     only this priority; optional
--   limit     the most jobs
--   per_key   the most jobs of one key; optional
--   forwards  whether the next job comes first
local function find_filed(query)
	local fields, entries = {}, {}
	local is_delayed = query.kind == 'delayed'
	local function visit(group)
		if query.level and query.level ~= group.level then
			return false
		end
		local first_waiting = awaits_retry(group) and group.first + 1 or group.first
		local from, to, step = first_waiting, group.last, 1
		if is_delayed then
			from, to = group.first, first_waiting - 1
		end
		if not query.forwards then
			from, to, step = to, from, -1
		end
		local limit = math.min(query.limit, #entries + (query.per_key or query.limit))
		for number = from, to, step do
			if #entries >= limit then
				break
			end
			local entry = redis.call('HGET', keyed.jobs, field_of(group, number))
			if entry then
				fields[#fields + 1] = field_of(group, number)
				entries[#entries + 1] = entry
			end
		end
		return #entries >= query.limit
	end
	-- The groups that wait for a turn are sorted by priority, and all others follow them.
	local spans = {{low = 0}}
	if is_delayed then
		spans = {{low = resting}}
	elseif query.level then
		local low = levels[query.level] * level_span
		spans = {{low = low, high = low + level_span}, {low = resting}}
	end
	for _, span in ipairs(query.forwards and spans or reversed(spans)) do
		each_group(span.low, span.high, query.forwards, visit)
	end
	return fields, entries
end

-- The following three functions take such a query, and return bodies.
local function filed_bodies(query)
	local _, bodies = find_filed(query)
	for i, entry in ipairs(bodies) do
		bodies[i] = body_of(entry)
	end
	return bodies
end

local function listed_bodies(query)
	if query.forwards then
		return reversed(redis.call('LRANGE', ready_list(query.level), -query.limit, -1))
	end
	return redis.call('LRANGE', ready_list(query.level), 0, query.limit - 1)
end

local function scheduled_bodies(query)
	local bodies, ranges = {}, score_ranges(query.kind)
	for _, range in ipairs(query.forwards and ranges or reversed(ranges)) do
		local command, from, to = 'ZRANGEBYSCORE', range.low, range.high
		if not query.forwards then
			command, from, to = 'ZREVRANGEBYSCORE', to, from
		end
		for _, body in ipairs(redis.call(command, key('delay'), from, to, 'LIMIT', 0, query.limit - #bodies)) do
			bodies[#bodies + 1] = body
		end
	end
	return bodies
end

local function count_jobs()
	local filed = count_filed()
	local rests = filed > 0 and count_rests() or 0
	local waiting = count_scheduled('waiting') + filed - rests
	for _, list in ipairs(ready_lists()) do
		waiting = waiting + redis.call('LLEN', list)
	end
	return {waiting = waiting, delayed = count_scheduled('delayed') + rests, active = count_claimed()}
end

-- Returns the bodies of the jobs of one kind: active, delayed, waiting or prioritized. The last two read args.levels, by
-- default all, and only waiting includes the due jobs of the delay set. A missing or negative limit means none.
function operations.list(args)
	if args.kind == 'active' then
		return args.oldestFirst and claimed_bodies() or reversed(claimed_bodies())
	end
	local sources = {}
	if args.kind == 'delayed' then
		sources[1] = {read = filed_bodies}
	else
		for _, level in ipairs(args.levels or level_names) do
			sources[#sources + 1] = {read = filed_bodies, level = level}
			sources[#sources + 1] = {read = listed_bodies, level = level}
		end
	end
	if args.kind ~= 'prioritized' then
		sources[#sources + 1] = {read = scheduled_bodies}
	end
	local is_limited = args.limit and args.limit >= 0
	local bodies, limit = {}, is_limited and args.limit or 2 ^ 31 - 1
	for _, source in ipairs(args.oldestFirst and sources or reversed(sources)) do
		if #bodies >= limit then
			break
		end
		local query = {kind = args.kind, level = source.level, limit = limit - #bodies, forwards = args.oldestFirst}
		for _, body in ipairs(source.read(query)) do
			bodies[#bodies + 1] = body
		end
	end
	return bodies
end
