-- Counts the filed jobs, and describes the groups that may be the largest or the oldest.
-- KEYS keys…   ARGV examined
-- Returns {jobs, resting ordering keys, blocked keys, {(key size age_ms)…}, {(key job_id behind age_ms rest_ms)…}}.
local examined, sample = tonumber(ARGV[1]), 100
local names, seen = {}, {}
local function add(found)
	for _, name in ipairs(found) do
		if not seen[name] then
			seen[name] = true
			names[#names + 1] = name
		end
	end
end
local function add_range(low, high)
	add(redis.call('ZRANGEBYSCORE', keyed.turns, low, high, 'LIMIT', 0, sample))
end

local blocked, blocked_names = redis.call('ZRANGE', keyed.blocked, 0, examined - 1, 'WITHSCORES'), {}
for i = 1, #blocked / 2 do
	blocked_names[i] = blocked[2 * i - 1]
end
add({unpack(blocked_names, 1, math.min(#blocked_names, sample))})
add(redis.call('ZRANGE', keyed.large, -sample, -1))
for level = 1, 5 do
	add_range(whole(level * level_span), '(' .. whole((level + 1) * level_span))
end
add_range(first_resting, '(+inf')
add_range(in_flight, in_flight)

local groups, fields = load_groups(names), {}
for i, group in ipairs(groups) do
	fields[i] = group.name .. ' ' .. group.first
end
local entries, backlogs, failed = read_entries(fields), {}, {}
local now_ms = math.floor(now_us / 1000)
for i, group in ipairs(groups) do
	if group.stored_size > 0 then
		backlogs[#backlogs + 1] = string.sub(group.name, 2)
		backlogs[#backlogs + 1] = group.stored_size
		backlogs[#backlogs + 1] = entries[i] and math.max(now_ms - tonumber(string.sub(entries[i], 2, 14)), 0) or 0
	end
end
local blocking_jobs = call_all('HMGET', keyed.held, blocked_names)
for i, group in ipairs(load_groups(blocked_names)) do
	local score = redis.call('ZSCORE', keyed.turns, group.name)
	local behind, rest = group.stored_size, 0
	if score and not is_flight_score(score) then
		behind = math.max(behind - 1, 0)
		rest = math.max(tonumber(score) - resting - now_ms, 0)
	end
	failed[#failed + 1] = string.sub(group.name, 2)
	failed[#failed + 1] = blocking_jobs[i] or ''
	failed[#failed + 1] = behind
	failed[#failed + 1] = math.max(now_ms - tonumber(blocked[2 * i]), 0)
	failed[#failed + 1] = rest
end
return {redis.call('HLEN', keyed.jobs), count_rests(), redis.call('ZCARD', keyed.blocked), backlogs, failed}
