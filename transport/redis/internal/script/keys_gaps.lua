-- Deletes single entries of a keyed queue. This file follows keys.lua.

-- Renumbering copies a group, and makes concurrent erasures read the queue again. So both must be small.
local gap_step, max_queue = 500, 10000

local function field_of(group, number)
	return group.name .. ' ' .. number
end

-- trim moves one end of the group past its gap, and reports whether the gap may go on.
local function trim(group, side, direction)
	for _ = 1, gap_step do
		if group.last < group.first or redis.call('HGET', keyed.jobs, field_of(group, group[side])) then
			return false
		end
		group[side] = group[side] + direction
	end
	return true
end

local function renumber(erasures, group)
	local fields, moved, count = {}, {}, 0
	for number = group.first, group.last do
		fields[#fields + 1] = field_of(group, number)
	end
	local entries = read_entries(fields)
	for _, entry in ipairs(entries) do
		if entry then
			count = count + 1
			moved[2 * count - 1], moved[2 * count] = fields[count], entry
		end
	end
	local is_too_large = #entries < #fields
	if is_too_large or count == #fields then
		return
	end
	redis.call('HSET', erasures, 'renumbered', whole(now_us))
	redis.call('PEXPIRE', erasures, 60000)
	call_all('HSET', keyed.jobs, moved)
	call_all('HDEL', keyed.jobs, {unpack(fields, count + 1)})
	group.last = group.first + count - 1
end

-- erase_entry leaves a gap in the numbers of the entry's group, which claims pass over.
local function erase_entry(field, entry)
	local name = group_of(entry)
	local group = load_groups({name})[1]
	local is_first = field == field_of(group, group.first)
	if is_first and has_hold(name) and not is_in_flight(name) then
		-- The group rests for this job. A deletion comes first, so that the script runs above maxmemory.
		forget_holds({name})
		free_groups({name})
		send_signal()
	end
	return redis.call('HDEL', keyed.jobs, field)
end

-- close_gaps also deletes the group if it is empty. It reports whether the call must be repeated.
local function close_gaps(erasures, name)
	local group = load_groups({name})[1]
	-- A no-op write, to run above maxmemory; see claim.lua.
	redis.call('HDEL', keyed.jobs, '')
	local has_more = trim(group, 'first', 1) or trim(group, 'last', -1)
	if group.last - group.first < gap_step and redis.call('HLEN', keyed.jobs) <= max_queue then
		renumber(erasures, group)
	end
	save_groups({group})
	if group.last < group.first and not is_in_flight(name) then
		free_groups({name})
	end
	return has_more
end
