-- The keys of a keyed queue. This file follows lib.lua in the scripts that use them.
--
-- A group is the jobs of one key and priority. Its name is the key after one character: a priority
-- from 1 to 5, or o for an ordering key, which has only one job in flight.
-- An entry is a job's body after a header; see keyspace.Keys.Entry.
--
-- The last KEYS are:
--   jobs     hash: "GROUP NUMBER" → entry
--   ranges   hash: group → "FIRST LAST", the numbers of its entries; only while it has some
--   turns    sorted set: the groups that have entries or an ordered job in flight
--   large    sorted set: the groups with 16 entries or more, by their size in steps of 16
--   held     hash: group → id of the job that has returned to its front
--   blocked  sorted set: the groups whose first job has failed or is deferred, by the time of that
--   signal   stream: gets an element when a group gets a turn or a rest
--   fence    never exists, so a Cluster refuses the whole script while the slot migrates
keyed = {}
keyed.jobs, keyed.ranges, keyed.turns, keyed.large, keyed.held, keyed.blocked, keyed.signal = unpack(KEYS, #KEYS - 7, #KEYS - 1)

-- A score in turns is one of these:
--   priority * level_span + time in 100 µs   the group waits for its turn
--   resting + time in ms                     it rests until then
--   +inf                                     its ordered job is in flight
local level_span, resting, in_flight = 1e14, 5e15, '+inf'
local ordered_mark, size_step, signal_lifetime_ms = string.byte('o'), 16, 10000
local now_us = micros()

local function whole(number)
	return string.format('%.0f', number)
end

local first_resting, before_resting = whole(resting), '(' .. whole(resting)

local function group_of(entry)
	return string.sub(entry, 16, 15 + string.byte(entry, 15))
end

local function body_of(entry)
	return string.sub(entry, 16 + string.byte(entry, 15))
end

local function is_ordered(name)
	return string.byte(name) == ordered_mark
end

local function level_of_mark(mark)
	return mark == ordered_mark and 4 or mark - string.byte('0')
end

-- last_turn returns the score that puts a group behind all others of its priority.
local last_turns = {}
local function last_turn(name)
	local mark = string.byte(name)
	if not last_turns[mark] then
		last_turns[mark] = whole(level_of_mark(mark) * level_span + now_us / 100)
	end
	return last_turns[mark]
end

-- call_all runs a command with a list of arguments, unless that is empty.
local function call_all(command, key, arguments)
	if #arguments == 0 then
		return {}
	end
	return redis.call(command, key, unpack(arguments))
end

local function is_flight_score(score)
	return string.find(string.lower(score), 'inf', 1, true) ~= nil
end

local function is_in_flight(name)
	local score = redis.call('ZSCORE', keyed.turns, name)
	return score and is_flight_score(score)
end

local function send_signal()
	try('XADD', keyed.signal, 'MAXLEN', 1, '*', 'turn', 1)
	try('PEXPIRE', keyed.signal, signal_lifetime_ms)
end

-- load_groups returns a table for each name. An empty group has last < first.
local function load_groups(names)
	local groups = {}
	for i, range in ipairs(call_all('HMGET', keyed.ranges, names)) do
		local first, last = 1, 0
		if range then
			first, last = string.match(range, '(%S+) (%S+)')
			first, last = tonumber(first), tonumber(last)
		end
		groups[i] = {name = names[i], first = first, last = last, stored_size = last - first + 1, planned = 0}
	end
	return groups
end

local function save_groups(groups)
	local filled, emptied, large, small = {}, {}, {}, {}
	for _, group in ipairs(groups) do
		local size, before = group.last - group.first + 1, group.stored_size
		if size == 0 then
			emptied[#emptied + 1] = group.name
		else
			filled[#filled + 1] = group.name
			filled[#filled + 1] = group.first .. ' ' .. group.last
		end
		if size >= size_step and size - size % size_step ~= before - before % size_step then
			large[#large + 1] = size
			large[#large + 1] = group.name
		elseif size < size_step and before >= size_step then
			small[#small + 1] = group.name
		end
	end
	call_all('HSET', keyed.ranges, filled)
	call_all('HDEL', keyed.ranges, emptied)
	pcall(call_all, 'ZADD', keyed.large, large) -- it serves only statistics
	pcall(call_all, 'ZREM', keyed.large, small)
end

-- file adds entries behind those of their groups.
local function file(entries)
	local names, positions, position_of = {}, {}, {}
	for i, entry in ipairs(entries) do
		local name = group_of(entry)
		if not position_of[name] then
			names[#names + 1] = name
			position_of[name] = #names
		end
		positions[i] = position_of[name]
	end
	local groups, fields, turns = load_groups(names), {}, {'NX'}
	for i, entry in ipairs(entries) do
		local group = groups[positions[i]]
		group.last = group.last + 1
		fields[2 * i - 1], fields[2 * i] = group.name .. ' ' .. group.last, entry
	end
	for _, group in ipairs(groups) do
		if group.stored_size == 0 then
			turns[#turns + 1] = last_turn(group.name)
			turns[#turns + 1] = group.name
		end
	end
	-- The turns come first. After an error, a claim removes those that have no entries.
	local added = #turns > 1 and call_all('ZADD', keyed.turns, turns) or 0
	call_all('HSET', keyed.jobs, fields)
	save_groups(groups)
	if added > 0 then
		send_signal()
	end
end

-- plan returns the fields of the next n entries of some groups, and the group of each. The groups of one
-- priority take turns of turn_size entries, and a lower priority follows when they are empty. The function
-- may_have tells whether a group may have another entry.
local function plan(groups, n, turn_size, may_have)
	local fields, owners, count, from = {}, {}, 0, 1
	while from <= #groups and count < n do
		local level, round = level_of_mark(string.byte(groups[from].name)), {}
		while groups[from] and level_of_mark(string.byte(groups[from].name)) == level do
			round[#round + 1] = groups[from]
			from = from + 1
		end
		while #round > 0 and count < n do
			local next_round = {}
			for _, group in ipairs(round) do
				local stop = math.min(count + turn_size, n)
				while count < stop and group.planned < group.stored_size and may_have(group) do
					count = count + 1
					fields[count], owners[count] = group.name .. ' ' .. (group.first + group.planned), group
					group.planned = group.planned + 1
				end
				if count == stop then
					next_round[#next_round + 1] = group
				end
			end
			round = next_round
		end
	end
	return fields, owners
end

-- read_entries returns the entries of as many of the fields as in_steps allows. A missing one is false.
local function read_entries(fields)
	local entries = {}
	in_steps(#fields, function(want)
		local from, size = #entries, 0
		for i, entry in ipairs(redis.call('HMGET', keyed.jobs, unpack(fields, from + 1, from + want))) do
			entries[from + i] = entry
			size = size + (entry and #entry or 0)
		end
		return want, size
	end)
	return entries
end

-- A move takes jobs without a turn, so its outcomes leave the turns of ordering keys alone.
local function takes_turns(consumer)
	return string.sub(consumer, 1, 6) ~= '(move)'
end

-- put_back returns a consumer's entry to the front of its group, which then rests for some microseconds.
function keyed.put_back(consumer, entry, rest)
	local name = group_of(entry)
	local group = load_groups({name})[1]
	local score = rest > 0 and resting + math.ceil((now_us + rest) / 1000) or level_of_mark(string.byte(name)) * level_span
	if rest > 0 or is_ordered(name) and takes_turns(consumer) then
		redis.call('ZADD', keyed.turns, whole(score), name)
	else
		redis.call('ZADD', keyed.turns, 'NX', whole(score), name)
	end
	group.first = group.first - 1
	redis.call('HSET', keyed.jobs, name .. ' ' .. group.first, entry)
	save_groups({group})
end

-- hold notes which job has returned to the front of its group, and whether it blocks the key.
function keyed.hold(entry, job_id, blocks_key)
	try('HSET', keyed.held, group_of(entry), job_id)
	if blocks_key then
		try('ZADD', keyed.blocked, 'NX', whole(now_us / 1000), group_of(entry))
	end
end

local function has_hold(name)
	return redis.call('HMGET', keyed.held, name)[1] ~= false
end

-- count_rests returns the number of ordering keys whose first job waits for its retry.
local function count_rests()
	if redis.call('EXISTS', keyed.held) == 0 then
		return 0
	end
	return redis.call('ZCOUNT', keyed.turns, whole(resting + math.floor(now_us / 1000) + 1), '(+inf')
end

local function forget_holds(names)
	if #names > 0 and redis.call('EXISTS', keyed.held) == 1 then
		call_all('HDEL', keyed.held, names)
		call_all('ZREM', keyed.blocked, names)
	end
end

-- free_groups ends the flight of ordered groups, and returns how many of them have further entries.
local function free_groups(names)
	local turns, emptied = {}, {}
	for i, range in ipairs(call_all('HMGET', keyed.ranges, names)) do
		if range then
			turns[#turns + 1] = last_turn(names[i])
			turns[#turns + 1] = names[i]
		else
			emptied[#emptied + 1] = names[i]
		end
	end
	call_all('ZADD', keyed.turns, turns)
	call_all('ZREM', keyed.turns, emptied)
	forget_holds(names)
	return #turns / 2
end

-- advance lets the next jobs follow a consumer's entries that have left their groups. It returns how many
-- groups have got a turn.
function keyed.advance(consumer, entries)
	local names = {}
	local in_turn = takes_turns(consumer)
	for _, entry in ipairs(entries) do
		local frees_group = string.byte(entry, 16) == ordered_mark
		if not in_turn then
			-- A move takes the first job of a group first, so it has taken the one for which the group rests.
			frees_group = has_hold(group_of(entry)) and not is_in_flight(group_of(entry))
		end
		if frees_group then
			names[#names + 1] = group_of(entry)
		end
	end
	return free_groups(names)
end

keyed.send_signal = send_signal
