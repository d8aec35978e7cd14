-- Counts the filed jobs, and describes the groups that may be the largest or the oldest.
-- KEYS keys…   ARGV listed
-- Returns {jobs, resting ordering keys, blocked keys, {(key size age_ms)…}, {(key job_id behind age_ms)…}}.
local listed, sample = tonumber(ARGV[1]), 100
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

local blocked = redis.call('ZRANGE', keyed.blocked, 0, listed - 1, 'WITHSCORES')
for at = 1, #blocked, 2 do
	add({blocked[at]})
end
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
for i = 1, #blocked / 2 do
	local name = groups[i].name
	local is_running = is_in_flight(name)
	failed[#failed + 1] = string.sub(name, 2)
	failed[#failed + 1] = redis.call('HMGET', keyed.held, name)[1] or ''
	failed[#failed + 1] = math.max(groups[i].stored_size - (is_running and 0 or 1), 0)
	failed[#failed + 1] = math.max(now_ms - tonumber(blocked[2 * i]), 0)
end
local rests = 0
if redis.call('EXISTS', keyed.held) == 1 then
	rests = redis.call('ZCOUNT', keyed.turns, whole(resting + now_ms + 1), '(+inf')
end
return {redis.call('HLEN', keyed.jobs), rests, redis.call('ZCARD', keyed.blocked), backlogs, failed}
