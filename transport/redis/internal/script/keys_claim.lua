-- Moves up to n entries to a consumer's processing list, from the groups whose turn it is.
-- KEYS leases processing crashes keys…   ARGV id n turn_size (key remaining)…
-- Returns 0 if the lease is lost, or {{entry…}, {crash count…}, wait}. wait is 0 if more jobs may be ready,
-- the milliseconds until the first rest ends, or -1.
if not redis.call('ZSCORE', KEYS[1], ARGV[1]) then
	return 0
end
-- Fail early with WRONGTYPE, and continue above maxmemory; see claim.lua.
redis.call('LTRIM', KEYS[2], 0, -1)
local n, turn_size, in_turn = tonumber(ARGV[2]), tonumber(ARGV[3]), takes_turns(ARGV[1])
local limited, remaining = (#ARGV - 3) / 2, {}
for at = 4, #ARGV, 2 do
	remaining[ARGV[at]] = tonumber(ARGV[at + 1])
end

local function end_rests()
	local turns = {}
	for _, name in ipairs(redis.call('ZRANGEBYSCORE', keyed.turns, first_resting, whole(resting + math.floor(now_us / 1000)), 'LIMIT', 0, 500)) do
		turns[#turns + 1] = last_turn(name)
		turns[#turns + 1] = name
	end
	call_all('ZADD', keyed.turns, turns)
end

local function may_have(group)
	if in_turn and is_ordered(group.name) then
		return group.planned == 0
	end
	local key = limited > 0 and string.sub(group.name, 2)
	if not remaining[key] then
		return true
	end
	remaining[key] = remaining[key] - 1
	return remaining[key] >= 0
end

-- next_groups returns enough groups for n entries, and whether there may be others.
local function next_groups()
	if not in_turn then
		return load_groups(redis.call('ZRANGE', keyed.turns, 0, 1999)), false
	end
	local wanted = math.min(math.ceil(n / turn_size) + 5 * limited, 2000)
	local names = redis.call('ZRANGEBYSCORE', keyed.turns, '-inf', before_resting, 'LIMIT', 0, wanted)
	return load_groups(names), #names == wanted
end

-- take removes the next entries from their groups, and reports whether more may be ready.
local function take()
	local groups, has_others = next_groups()
	local fields, owners = plan(groups, n, turn_size, may_have)
	local entries, taken, served = read_entries(fields), {}, {}
	for i, entry in ipairs(entries) do
		local group = owners[i]
		group.first = group.first + 1
		if entry then
			taken[#taken + 1] = entry
			group.delivered = true
		end
	end
	local turns, emptied = {}, {}
	for _, group in ipairs(groups) do
		local size = group.last - group.first + 1
		local score
		if size < group.stored_size then
			served[#served + 1] = group
			score = size > 0 and last_turn(group.name)
		end
		if not in_turn then
			-- The order of the groups stays, and so does a job in flight. A hold stays until its job has
			-- left, because the target may refuse that.
			score = nil
			if is_in_flight(group.name) or (group.delivered and has_hold(group.name)) then
				size = 1
			end
		elseif group.delivered and is_ordered(group.name) then
			score = in_flight
		end
		if score then
			turns[#turns + 1] = score
			turns[#turns + 1] = group.name
		elseif size == 0 then
			emptied[#emptied + 1] = group.name
		end
	end
	call_all('LPUSH', KEYS[2], taken)
	save_groups(served)
	call_all('ZADD', keyed.turns, turns)
	call_all('ZREM', keyed.turns, emptied)
	call_all('HDEL', keyed.jobs, {unpack(fields, 1, #entries)})
	local has_changed = #served + #emptied > 0
	return taken, #entries == n or #entries < #fields or #taken < #entries or has_others and has_changed
end

local function until_first_rest_ends()
	local first = redis.call('ZRANGEBYSCORE', keyed.turns, first_resting, '(+inf', 'WITHSCORES', 'LIMIT', 0, 1)[2]
	return first and math.max(math.ceil(tonumber(first) - resting - now_us / 1000), 0) or -1
end

end_rests()
local entries, has_more = take()
local crash_counts = {}
if #entries > 0 and redis.call('EXISTS', KEYS[3]) == 1 then
	for i, entry in ipairs(entries) do
		crash_counts[i] = tonumber(try('HGET', KEYS[3], redis.sha1hex(entry)) or 0)
	end
end
return {entries, crash_counts, has_more and 0 or until_first_rest_ends()}
